// The end of a run, as `Ending` and `GenerationAgreement` handle it. The head of agreement.pml says how to read
// Promela. A `do` loop repeats a free choice among its options.
//
// Two properties hold:
//
// 1. Every honest node gets a result, at the latest in the third generation. There is one exception: a node was cut off
//    until all honest nodes with a result had exited. Then f + 1 honest servers have a result on their disks.
// 2. All certificates of one generation are for the same model.
//
// Training, and the choice of a checkpoint to resume from, are a single step of the specification. It *assumes* that a
// generation reaches its last step if all honest nodes take part, and that all honest servers then have the same model
// if the whole generation was timely. It also assumes that a timely node gets a model that an honest peer offers before
// that peer's `quorum.linger_ms` is over.
//
// These are left out, so that only the simulator and the tests with real processes cover them:
//
// - more than four servers, and honest workers that are in different states
// - the deadline at which a node gives up, and whether a node that has a result exits
// - lost disks, workers that leave, and the rule's memory
// - runs without certificates
//
// There are four servers, of which one is Byzantine. Only honest nodes have state. One worker stands for all honest
// workers. There are no messages either: a node acts on what its peers have said, as soon as that can have arrived.
//
// At first the run is not timely. Messages take any time, timers fire early, and honest nodes restart any number of
// times. From some moment on it is timely, and a timer fires only if the honest nodes can do nothing else without the
// attackers. Each action makes progress, so every execution ends. A stall is an end at which a node lacks the result.
//
// Each of these switches removes one rule, and must make an assertion fail:
//
//   DONE_WITHOUT_CERTIFICATE        a worker follows no further generation once a model is vouched for
//   CERTIFICATE_OF_OWN_GENERATION   a node accepts only certificates of its own generation
//   RESULT_FORGOTTEN                a worker that restarts loses its result
//   SIGNER_NEVER_COMPLAINS          a server that has signed neither claims a restart nor complains
//   WORKERS_DO_NOT_SERVE            only servers offer their results
//   ONE_SIGNATURE_PER_RUN           a server signs the same model in all generations, or none
//
// UNIQUE_MODEL asserts that all results have the same model. That is not promised, and must fail, too.
//
// `SigningGuard` can forbid a server to adopt a model. OPTIONAL_ADOPTION leaves that to the attackers, who thus get
// more choices. The full model is checked with it, and the weakened ones without it.

// Nodes 0 to 2 are the honest servers.
#define WORKER 3
#define NODES 4
// The node that acts. Spin numbers the processes in the order of this file.
#define me _pid

// Numbers of servers, for n = 4 and f = 1: f + 1, n - f, and `Quorums.certificateSize`.
#define WEAK_QUORUM 2
#define QUORUM 3
#define CERTIFICATE_SIZE 3

// Generations 0 and 1 may begin before the run is timely. The last one begins afterwards.
#define GENERATIONS 3
#define LAST_GENERATION 2

// Final models.
#define NONE 0
#define MODEL_A 1
#define MODEL_B 2

// A final model with its certificate.
typedef Result {
  byte model = NONE;
  byte generation
}

// All but `wasRestarted` survives a restart.
typedef Node {
  // `GenerationRecord`. Only servers use `ready`.
  byte entered, ready;
  // By generation: the final model that this server has signed.
  byte signedModel[GENERATIONS];
  Result result;
  // Whether the node was restarted in its generation. It then claims a restart, and takes no further step.
  bool wasRestarted;
  bool hasSaidDone, hasExited;
  // Only DONE_WITHOUT_CERTIFICATE sets it.
  bool ignoresGenerations
}
Node nodes[NODES];

bool isTimely = false;
// While it is 1, the Byzantine server signs, votes and says whatever completes a quorum. It may never do so again.
bit attacker = 1;

// MARK: - What a node can know

// The number of honest servers that pass a test, which takes a server and two further arguments.
#define countServers(test, a, b) (test(0, a, b) + test(1, a, b) + test(2, a, b))

#define hasResult(node) (nodes[node].result.model != NONE)
#define ownSignature(server) nodes[server].signedModel[nodes[server].entered]

// A node with a result repeats neither its votes nor its signature. Before the run is timely, old ones can arrive.
#define isHeard(node) (!hasResult(node) || !isTimely)
#define isReady(server, g, unused) (isHeard(server) && nodes[server].ready >= (g))
#define hasEntered(node, g, unused) (isHeard(node) && nodes[node].entered >= (g))
#define hasSigned(server, g, m) \
  (isHeard(server) && nodes[server].signedModel[g] == (m) && (nodes[server].entered == (g) || attacker))
#define isDone(server, unused, unused2) nodes[server].hasSaidDone

#define signatures(g, m) (countServers(hasSigned, g, m) + attacker)
#define isVouchedFor(g, m) (signatures(g, m) >= WEAK_QUORUM)

// MARK: - Signing

#define trains(node, g, unused) (nodes[node].entered == (g) && !nodes[node].wasRestarted && !hasResult(node))

// The assumption about training: a generation in which all honest nodes take part reaches its last step.
#define mustFinish(g) (countServers(trains, g, 0) == QUORUM && trains(WORKER, g, 0))
// With the attackers' help, fewer can be enough.
#define mayFinish(g) (attacker && countServers(hasEntered, g, 0) + attacker >= QUORUM && nodes[WORKER].entered >= (g))
// The assumption about the last gather: it gives all honest servers one model if the whole generation is timely.
#define canEndWith(g, m) ((g) < LAST_GENERATION || (m) == MODEL_A)

// `SigningGuard`: a server signs one model in a generation.
#ifdef ONE_SIGNATURE_PER_RUN
#define isNoneOr(signed, m) (signed == NONE || signed == (m))
#define maySign(m) \
  (ownSignature(me) == NONE && isNoneOr(nodes[me].signedModel[0], m) && isNoneOr(nodes[me].signedModel[1], m))
#else
#define maySign(m) (ownSignature(me) == NONE)
#endif

// `Ending.sign`: the server has taken the last step, and signs its own final model.
inline sign(m) {
  d_step {
    trains(me, nodes[me].entered, 0) && maySign(m) && canEndWith(nodes[me].entered, m) &&
    (mustFinish(nodes[me].entered) || mayFinish(nodes[me].entered)) ->
    ownSignature(me) = m;
    printf("server %d signs model %d in generation %d\n", me, m, nodes[me].entered)
  }
}

#ifdef OPTIONAL_ADOPTION
#define mayAdopt attacker
#else
#define mayAdopt true
#endif

// `Ending.adoptVouchedModel`: a late server signs what f + 1 servers have signed in its generation.
inline adoptVouchedModel(m) {
  d_step {
    !hasResult(me) && mayAdopt && maySign(m) && isVouchedFor(nodes[me].entered, m) ->
    ownSignature(me) = m;
    printf("server %d adopts and signs model %d in generation %d\n", me, m, nodes[me].entered)
  }
}

// MARK: - Results

#ifdef CERTIFICATE_OF_OWN_GENERATION
#define accepts(g) (!hasResult(me) && (g) == nodes[me].entered)
#else
#define accepts(g) (!hasResult(me))
#endif

// Servers have links to all nodes, and workers only to servers.
#ifdef WORKERS_DO_NOT_SERVE
#define serves(node) (hasResult(node) && !nodes[node].hasExited && node != WORKER)
#else
#define serves(node) (hasResult(node) && !nodes[node].hasExited)
#endif

// `Ending.conclude`: the node saves its first result, and says `done`. It then neither trains nor votes.
inline conclude(signedIn, finalModel) {
  nodes[me].result.model = finalModel;
  nodes[me].result.generation = signedIn;
  nodes[me].hasSaidDone = true;
  nodes[me].wasRestarted = false
}

// `FinalSignatures` has a certificate of the node's generation, or the attacker offers one of any generation.
inline completeCertificate(g, m) {
  d_step {
    accepts(g) && signatures(g, m) >= CERTIFICATE_SIZE && (g == nodes[me].entered || attacker) ->
    conclude(g, m);
    printf("node %d gets a certificate for model %d of generation %d\n", me, m, g)
  }
}

// An honest peer has sent `done` with its certificate, and answers the request for the model.
inline takeOffer(peer) {
  d_step {
    serves(peer) && accepts(nodes[peer].result.generation) ->
    conclude(nodes[peer].result.generation, nodes[peer].result.model);
    printf("node %d takes the result of node %d\n", me, peer)
  }
}

inline obtainResult() {
  if
  :: completeCertificate(0, MODEL_A)
  :: completeCertificate(0, MODEL_B)
  :: completeCertificate(1, MODEL_A)
  :: completeCertificate(1, MODEL_B)
  :: completeCertificate(2, MODEL_A)
  :: completeCertificate(2, MODEL_B)
  :: takeOffer(0)
  :: takeOffer(1)
  :: takeOffer(2)
  :: takeOffer(WORKER)
  fi
}

// `Ending.exitIfDue`: n - f servers are done, and `linger_ms` is over. In a timely run that happens only when the node
// has served all its peers, so that its exit changes nothing.
inline exitIfDue() {
  d_step {
    !isTimely && hasResult(me) && !nodes[me].hasExited && countServers(isDone, 0, 0) + attacker >= QUORUM ->
    nodes[me].hasExited = true;
    printf("node %d exits\n", me)
  }
}

// A restart only takes options from a node until its next generation, and none if it has a result. So it is enough to
// choose, at the moment when the run becomes timely, which nodes have been restarted in their generations.
inline mayRestart(node) {
  if
  :: true
  :: !hasResult(node) ->
     nodes[node].wasRestarted = true;
     printf("node %d restarts\n", node)
  fi
}

// MARK: - Generations

// `GenerationMachine.claimRestart`: a server that has signed claims a restart after the stall timeout.
#ifdef SIGNER_NEVER_COMPLAINS
#define hasSignedInVain(server) false
#define mayComplain(server) (ownSignature(server) == NONE)
#else
#define hasSignedInVain(server) (ownSignature(server) != NONE)
#define mayComplain(server) true
#endif
#define claimsRestart(node, g) \
  (!hasResult(node) && nodes[node].entered == (g) && (nodes[node].wasRestarted || hasSignedInVain(node)))
#define knowsOfRestart(g) \
  (claimsRestart(0, g) || claimsRestart(1, g) || claimsRestart(2, g) || claimsRestart(WORKER, g))

// A stalled server complains if it knows of a restart, and the workers have reached its generation. A server in a later
// generation counts, too.
#define complains(server, g, unused) \
  (!hasResult(server) && (nodes[server].entered > (g) || \
    nodes[server].entered == (g) && mayComplain(server) && knowsOfRestart(g) && nodes[WORKER].entered >= (g)))

#define mayLeave(server) (!hasResult(server) && nodes[server].ready == nodes[server].entered)

inline becomeReady(server) {
  nodes[server].ready++;
  printf("server %d is ready for generation %d\n", server, nodes[server].ready)
}

// Rule 1 of `GenerationAgreement`, before the run is timely: any server can complain at any time.
inline leaveEarly() {
  d_step {
    !isTimely && mayLeave(me) && nodes[me].entered + 1 < LAST_GENERATION -> becomeReady(me)
  }
}

// Rule 1 in a timely run: n - f honest servers complain. The attackers can then act again.
inline leaveAfterStall(server) {
  d_step {
    mayLeave(server) && nodes[server].entered < LAST_GENERATION &&
    countServers(complains, nodes[server].entered, 0) >= QUORUM ->
    becomeReady(server);
    attacker = 1
  }
}

// Rule 2: f + 1 servers are ready for a later generation.
inline followReadyServers() {
  d_step {
    !hasResult(me) && countServers(isReady, nodes[me].ready + 1, 0) + attacker >= WEAK_QUORUM -> becomeReady(me)
  }
}

inline enterNextGeneration() {
  nodes[me].entered++;
  nodes[me].wasRestarted = false;
  printf("node %d enters generation %d\n", me, nodes[me].entered)
}

// Rule 3: 2f + 1 servers are ready, including this one.
inline enterAsServer() {
  d_step {
    !hasResult(me) && nodes[me].ready > nodes[me].entered &&
    countServers(isReady, nodes[me].entered + 1, 0) + attacker >= QUORUM ->
    enterNextGeneration()
  }
}

// Rule 4: f + 1 servers have entered.
inline enterAsWorker() {
  d_step {
    !hasResult(me) && !nodes[me].ignoresGenerations &&
    countServers(hasEntered, nodes[me].entered + 1, 0) + attacker >= WEAK_QUORUM ->
    enterNextGeneration()
  }
}

// MARK: - The nodes

active [3] proctype Server() {
  do
  :: sign(MODEL_A)
  :: sign(MODEL_B)
  :: adoptVouchedModel(MODEL_A)
  :: adoptVouchedModel(MODEL_B)
  :: obtainResult()
  :: exitIfDue()
  :: leaveEarly()
  :: followReadyServers()
  :: enterAsServer()
  od
}

active proctype Worker() {
  do
  :: obtainResult()
  :: exitIfDue()
  :: enterAsWorker()
#ifdef DONE_WITHOUT_CERTIFICATE
  :: d_step {
       !nodes[me].ignoresGenerations && isVouchedFor(nodes[me].entered, MODEL_A) ->
       nodes[me].ignoresGenerations = true;
       printf("the worker is done without a certificate\n")
     }
#endif
#ifdef RESULT_FORGOTTEN
  :: d_step {
       !isTimely && hasResult(me) && !nodes[me].hasExited ->
       nodes[me].result.model = NONE;
       nodes[me].result.generation = 0;
       printf("the worker restarts, and loses its result\n")
     }
#endif
  od
}

// MARK: - What must hold

#define hasLeftResult(server, unused, unused2) (hasResult(server) && nodes[server].hasExited)
#define isRunningWithResult(node, unused, unused2) (hasResult(node) && !nodes[node].hasExited)

// The one excuse: the node was cut off until all that have the result had exited. It is on f + 1 honest servers' disks.
#define cameTooLate(node) \
  (!nodes[node].hasSaidDone && countServers(hasLeftResult, 0, 0) >= WEAK_QUORUM && \
    countServers(isRunningWithResult, 0, 0) + isRunningWithResult(WORKER, 0, 0) == 0)

inline checkEnd() {
  for (one : 0 .. NODES - 1) {
    // 1. Every honest node has a result.
    assert(hasResult(one) || cameTooLate(one));
    for (other : 0 .. NODES - 1) {
      if
      :: hasResult(one) && hasResult(other) && nodes[one].result.model != nodes[other].result.model ->
         // 2. The certificates of one generation are for one model.
         assert(nodes[one].result.generation != nodes[other].result.generation);
#ifdef UNIQUE_MODEL
         assert(false)
#endif
      :: else
      fi
    }
  }
}

// The network, the timers, and the attackers' choice to fall silent. `timeout` is true if no other step is possible.
active proctype Environment() {
  byte one, other;
  do
  :: atomic {
       !isTimely ->
       mayRestart(0);
       mayRestart(1);
       mayRestart(2);
       mayRestart(WORKER);
       isTimely = true;
       attacker = 0;
       printf("the run becomes timely, and the attackers fall silent\n")
     }
  :: d_step {
       isTimely && attacker ->
       attacker = 0;
       printf("the attackers fall silent\n")
     }
  :: atomic {
       timeout ->
       if
       :: leaveAfterStall(0)
       :: leaveAfterStall(1)
       :: leaveAfterStall(2)
       :: else -> break
       fi
     }
  od;
  printf("nothing more can happen\n");
  d_step {
    checkEnd();
    // A loop cannot be the last statement of a `d_step`.
    skip
  }
}
