// One slot of `InputAgreement`, with one Byzantine server.
//
// If the honest servers' messages meet their deadlines, three properties hold:
//
// 1. All honest servers decide alike, with or without the relays.
// 2. An honest server holds the decided vector, so that the others can fetch it.
// 3. The slot does not stay empty if n - 2f honest servers have voted for one hash.
//
// The specification leaves out announcements, fetches, witnesses, convictions and clocks. It also omits two shortcuts:
// a server adopts f + 1 equal decisions, and sends no relays if no server needs them. It says nothing about two
// Byzantine servers.
//
// Two tests connect it to the code. `ExhaustiveAgreementTests` runs the real `InputAgreement` with four servers and one
// slot against all of the attacker's votes and relays, and checks the same three properties. `InputAgreementTests`
// tries random attacks and orders of messages, with four to nine servers.
//
// How to read Promela: `select` and `if` choose freely among their options, and Spin tries every choice. An option
// begins with `::`, and can be chosen only if its first expression is true. An `inline` is a procedure. `atomic` and
// `d_step` run a block as one step, once its first expression is true. `(a -> b : c)` is `a ? b : c`.
//
// The run is timely: each honest vote reaches each honest server before that server relays, and all honest relays
// arrive. The attacker chooses each of its messages separately for each receiver.
//
// Each of these switches weakens the model, and must make an assertion fail:
//
//   LOWER_FAST_QUORUM   one equal vote fewer decides without relays
//   LOWER_INCLUSION     one vote fewer puts a hash into the decision
//   LATE_HONEST_VOTE    the vote of server 0 can miss the relays of the others

#ifndef SERVERS
#define SERVERS 4
#endif
#define BYZANTINE 1
#define HONEST (SERVERS - BYZANTINE)
// The position of the Byzantine server. The honest ones come before it.
#define ATTACKER HONEST

// The thresholds of `AgreementParameters`.
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define INCLUSION min(SERVERS - 2 * BYZANTINE, (SERVERS + 1) / 2)
#define FAST_QUORUM (max(3 * BYZANTINE, SERVERS / 2 + BYZANTINE) + 1)

#ifdef LOWER_INCLUSION
#define inclusion (INCLUSION - 1)
#else
#define inclusion INCLUSION
#endif

#ifdef LOWER_FAST_QUORUM
#define fastQuorum (FAST_QUORUM - 1)
#else
#define fastQuorum FAST_QUORUM
#endif

// A `SlotEntry` is EMPTY or a hash, and HASH_A is the lesser hash. NOTHING stands for a message that has not arrived.
#define EMPTY 0
#define HASH_A 1
#define HASH_B 2
#define NOTHING 3

typedef Server {
  byte vote;
  // By server: the vote that had arrived from it when this server relayed.
  byte relayed[SERVERS]
}
Server servers[HONEST];

// By entry: how many honest servers have voted for it.
byte honestVotes[NOTHING];
// The decision of the server that has decided last.
byte previousDecision = NOTHING;

// The rest belongs to the server that is deciding, `me`.
byte me, decision;
// By entry: how many votes count for it, and how many relays say that one server has voted for it.
byte counted[NOTHING + 1], versions[NOTHING + 1];
// The loops' variables, and a choice of the attacker. They are reset after use, so that equal states look equal.
byte origin, relayer, entry, lie;

inline castVote() {
  select (entry : EMPTY .. HASH_B);
  servers[me].vote = entry;
  honestVotes[entry]++;
  printf("server %d votes %d\n", me, entry);
  entry = 0
}

inline relay() {
  for (origin : 0 .. HONEST - 1) { servers[me].relayed[origin] = servers[origin].vote }
#ifdef LATE_HONEST_VOTE
  if
  :: me != 0 ->
     servers[me].relayed[0] = NOTHING;
     printf("the vote of server 0 misses the relay of server %d\n", me)
  :: true
  fi;
#endif
  select (lie : EMPTY .. NOTHING);
  servers[me].relayed[ATTACKER] = lie;
  printf("server %d relays %d as the attacker's vote\n", me, lie);
  lie = 0
}

// `InputAgreement.settled`: enough equal votes are the decision. A vote that has missed the relay still counts here.
inline settle() {
  lie = servers[me].relayed[ATTACKER];
  if
  :: lie == NOTHING -> select (lie : EMPTY .. NOTHING)
  :: else
  fi;
  decision = NOTHING;
  for (entry : EMPTY .. HASH_B) {
    if
    :: honestVotes[entry] + (lie == entry) >= fastQuorum -> decision = entry
    :: else
    fi
  }
  lie = 0
}

// `InputAgreement.resolve`: the vote of `origin` counts as what a strict majority of the other servers relays.
inline resolve() {
  if
  :: origin != ATTACKER ->
     select (lie : EMPTY .. NOTHING);
     versions[lie]++
  :: else
  fi;
  for (relayer : 0 .. HONEST - 1) {
    if
    :: relayer != origin -> versions[servers[relayer].relayed[origin]]++
    :: else
    fi
  }
  for (entry : EMPTY .. NOTHING) {
    if
    :: 2 * versions[entry] > SERVERS - 1 -> counted[entry]++
    :: else
    fi;
    versions[entry] = 0
  }
  lie = 0
}

// `InputAgreement.resolvedDecision`: the least hash with enough votes.
inline decideByRelays() {
  for (origin : 0 .. SERVERS - 1) { atomic { resolve() } }
  atomic {
    decision = (counted[HASH_A] >= inclusion -> HASH_A : (counted[HASH_B] >= inclusion -> HASH_B : EMPTY));
    for (entry : EMPTY .. NOTHING) { counted[entry] = 0 }
    relayer = 0
  }
}

inline checkDecision() {
  printf("server %d decides %d\n", me, decision);
  // 1. All honest servers decide alike.
  assert(previousDecision == NOTHING || previousDecision == decision);
  // 2. An honest server holds the decided vector, so that the others can fetch it.
  assert(decision == EMPTY || honestVotes[decision] > 0);
  // 3. A slot with support is filled: n - f equal announcements give a hash n - 2f honest votes.
  assert(decision != EMPTY || max(honestVotes[HASH_A], honestVotes[HASH_B]) < SERVERS - 2 * BYZANTINE);
  previousDecision = decision
}

active proctype InputAgreement() {
  printf("0 is the empty slot, 1 and 2 are hashes, and 3 is no vote\n");
  for (me : 0 .. HONEST - 1) { atomic { castVote() } }
  for (me : 0 .. HONEST - 1) { atomic { relay() } }
  for (me : 0 .. HONEST - 1) {
    atomic { settle() }
    if
    :: decision != NOTHING -> printf("server %d has enough equal votes\n", me)
    // The relays can also arrive before the last of the equal votes.
    :: true -> decideByRelays()
    fi;
    atomic { checkDecision() }
  }
}
