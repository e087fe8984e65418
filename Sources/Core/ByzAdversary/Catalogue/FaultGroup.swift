import ByzText

/// Related faults, which `byzsgd faults` lists under one heading.
package struct FaultGroup: Sendable {
  package let title: String
  /// What the faults have in common, as Markdown for the reference.
  package let introduction: String
  package let faults: [FaultDescription]
}

extension FaultCatalogue {
  /// The parameters that many attacks have, and that the reference therefore explains only once.
  package static let sharedParameters = Parameter.ofSearch(disguise: .off) + observationParameters

  /// In the order in which lists and messages name the faults.
  package static let groups = [
    FaultGroup(
      title: "Simple attacks",
      introduction: """
        These attackers know nothing about the other nodes. They show whether a defence works at all, but passing \
        them says little about its strength.
        """, faults: vectors + replays),
    FaultGroup(
      title: "Equivocation and other lies",
      introduction: """
        A node *equivocates* if it sends different vectors to nodes that should all get the same. \
        [Signatures](../protocol.md#signed-vectors) expose that, so some of these faults attack the signatures.
        """, faults: equivocations + [FalseIncrements.description]),
    FaultGroup(
      title: "Attacks on the servers' agreement",
      introduction: """
        Servers [agree on the inputs](../protocol.md#agreed-inputs) of each step. These faults attack that \
        agreement and its waits, and change no vector. Name one after an attack that does, as in \
        `split-growth + false-votes`.
        """, faults: agreements + waits),
    FaultGroup(
      title: "Attacks on recovery after restarts",
      introduction: """
        After many restarts, the servers agree on a checkpoint and begin [a new generation](../resuming.md) \
        from it. These faults try to prevent or to abuse that.
        """, faults: recoveries),
    FaultGroup(
      title: "Attacks of servers on synchronous runs",
      introduction: """
        In a [synchronous run](../protocol.md#synchronous-runs), a worker takes the model of a single server, \
        and checks it. These faults test those checks.
        """, faults: pulls),
    FaultGroup(
      title: "Attacks that hide among honest workers",
      introduction: """
        These model poisoning attacks are the usual baselines of papers. The attackers \
        [learn the honest momentums](#accomplices), and send a vector that resembles them.
        """, faults: informed),
    FaultGroup(
      title: "Attacks that adapt to the defence",
      introduction: """
        The strongest attacks that we know are in this group. All but the last three choose a harmful \
        direction, and [search](#accomplices) for the strongest vector in it that the run's rule lets through. \
        [`byzsgd attack`](../experiments.md#find-the-worst-attack-on-your-model) finds the worst one for your model.
        """, faults: searching + [wedge, FalseShares.description, FalseSize.description]),
    FaultGroup(
      title: "Your own attack",
      introduction: "[Experiments](../experiments.md#your-own-rules-and-attacks) has an example.",
      faults: [custom]),
    FaultGroup(
      title: "Attacks by silence",
      introduction: """
        A silent node delays the first step by `quorum.start_grace_ms`, but later steps hardly at all, since the \
        others stop waiting for it. It stalls a run whose single trusted server waits for all workers, unless you \
        lower `quorum.workers`.
        """, faults: silences),
    FaultGroup(
      title: "Attacks on links",
      introduction: """
        These attackers waste the time of others. If you combine such an attack with one that forges vectors, name it \
        last: a forged vector bypasses the attacks before the one that forges it.
        """, faults: disruptions),
    FaultGroup(
      title: "Failures of links",
      introduction: """
        These nodes are honest, and have a bad network. They lose and delay messages themselves, so you need no \
        privileges, and their TCP connections stay open.
        """, faults: linkFailures),
    FaultGroup(
      title: "Failures of processes",
      introduction: "These nodes are honest, too. In a real run, the operating system ends or freezes their processes.",
      faults: processFailures),
  ]
}
