import ByzText

private func share(_ defaultValue: Double) -> Parameter {
  Parameter(name: "share", defaultValue: defaultValue, explanation: "the probability for each message", range: 0...1)
}

private func delay(_ defaultValue: Double) -> Parameter {
  .integer("ms", defaultValue, in: 0...1e6, "the delay in milliseconds")
}

private let duration = Parameter.integer(
  "for_ms", nil, in: 1...1e9, "how long the failure lasts, in milliseconds; by default it never ends")

extension FaultCatalogue {
  static let linkFailures: [FaultDescription] = [
    FaultDescription(
      .slow,
      [
        delay(20), .integer("spread_ms", 0, in: 0...1e6, "the longest additional random delay in milliseconds"),
        duration,
      ],
      summary: "delays every message that it sends"),
    FaultDescription(
      .drop, [share(0.1), duration], summary: "loses some of the messages that it sends",
      details:
        "It spares those with which nodes introduce themselves at their start, since nodes repeat them only on a new "
        + "connection."),
    FaultDescription(.duplicate, [share(0.5), duration], summary: "sends some messages twice"),
    FaultDescription(
      .reorder, [share(0.5), delay(10), duration], summary: "delays some messages, so that later ones overtake them"),
    FaultDescription(
      .partition,
      [
        .integer("ms", 1000, in: 1...1e9, "how long it is cut off, in milliseconds"),
        .integer(
          "group", nil, in: 1...1000,
          "it still reaches the nodes that have a partition with the same number; by default it reaches none"),
      ], summary: "is cut off from the other nodes for a while",
      details: "All messages to and from it are lost meanwhile."),
  ]

  static let processFailures: [FaultDescription] = [
    FaultDescription(
      .crash, [], summary: "ends without notice, and stays down",
      details: "It takes part again if you resume the run, or inject a restart."),
    FaultDescription(
      .restart,
      [
        .integer("after_ms", 500, in: 0...1e9, "how long it is down, in milliseconds"),
        .integer(
          "lose_checkpoints", 0, in: 0...1,
          "1 to delete its checkpoints meanwhile; it keeps its keys, its signing record and its privacy ledger"),
      ], summary: "is killed, and started again",
      details: "The new process continues from its checkpoints, or catches up with the others. A node that you have "
        + "started by hand returns when its supervisor starts it."),
    FaultDescription(
      .pause, [.integer("ms", 1000, in: 1...1e9, "how long it is frozen, in milliseconds")],
      summary: "is frozen for a while",
      details: "It then handles all messages that have arrived in the meantime."),
  ]
}
