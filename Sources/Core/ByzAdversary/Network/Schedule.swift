import ByzProtocol

/// How a simulated network treats messages, and which nodes stop when. All times are virtual milliseconds since the
/// start of the run.
///
/// Every message between two running nodes arrives, or both nodes see their link reconnect and the message is
/// requested again. Links that lose messages without notice are outside the model.
package struct Schedule: Hashable, Sendable {
  /// How long a message takes, drawn uniformly for each message. Messages can overtake each other.
  package var delay: ClosedRange<Double>
  /// The bandwidth of a node's link in each direction, in megabits per second. If nil, vectors take no time. Vectors
  /// of faulty nodes never take time.
  package var bandwidth: Double?
  /// How long a worker computes a gradient of a full batch. Smaller batches take less time in proportion.
  package var gradient: Double
  /// The workers that have their own time for a gradient.
  package var workerGradients: [NodeID: Double] = [:]
  /// Messages with an additional delay.
  package var late: Late?
  /// Transmissions that are lost and repeated.
  package var loss: Loss?
  /// The additional delay of every message to and from a slow node.
  package var slow: [NodeID: Double]
  /// The links on which messages have an additional delay.
  package var slowLinks: [SlowLinks] = []
  /// Network partitions.
  package var cuts: [Cut]
  /// Nodes that crash and restart.
  package var restarts: [Restart]
  /// Times at which all nodes stop.
  package var outages: [Outage]
  /// The steps at which workers leave. If any is given, all workers behave as if they had training loops of their own.
  package var leaves: [NodeID: Int]
  /// The times from which the disks of servers are full.
  package var fullDisks: [NodeID: Double] = [:]
  /// An adversary that controls message delays and faulty nodes.
  package var adversary: NetworkAdversary?

  /// A share of the messages has an additional delay, drawn uniformly up to `upTo`.
  package struct Late: Hashable, Sendable {
    package var share: Double
    package var upTo: Double

    package init(share: Double, upTo: Double) {
      self.share = share
      self.upTo = upTo
    }
  }

  /// A share of the transmissions is lost. A lost message is resent every `again` milliseconds until it arrives.
  package struct Loss: Hashable, Sendable {
    package var share: Double
    package var again: Double

    package init(share: Double, again: Double) {
      self.share = share
      self.again = again
    }
  }

  /// Every message from one of `senders` to one of `receivers` takes `delay` longer. Replies are not delayed.
  package struct SlowLinks: Hashable, Sendable {
    package var senders: Set<NodeID>
    package var receivers: Set<NodeID>
    package var delay: Double

    package init(from senders: some Sequence<NodeID>, to receivers: some Sequence<NodeID>, delay: Double) {
      self.senders = Set(senders)
      self.receivers = Set(receivers)
      self.delay = delay
    }

    /// Whether none of the senders has a link to a receiver. Workers have none among themselves.
    package var isEmpty: Bool {
      !senders.contains { sender in
        receivers.contains { $0 != sender && ($0.role == .server || sender.role == .server) }
      }
    }
  }

  /// Separates `nodes` from all others for a while.
  package struct Cut: Hashable, Sendable {
    package var nodes: Set<NodeID>
    package var from: Double
    package var to: Double
    package var direction: Direction
    /// Whether messages are lost and both sides see the link reconnect. Otherwise messages arrive after the cut.
    package var isLossy: Bool
    /// Other nodes that `nodes` still reach.
    package var spared: Set<NodeID> = []

    /// The direction in which messages are blocked.
    package enum Direction: String, CaseIterable, Sendable {
      case both
      /// Messages to `nodes`.
      case incoming
      /// Messages from `nodes`.
      case outgoing
    }

    package init(_ nodes: Set<NodeID>, from: Double, to: Double, direction: Direction = .both, isLossy: Bool = false) {
      self.nodes = nodes
      self.from = from
      self.to = to
      self.direction = direction
      self.isLossy = isLossy
    }
  }

  /// A node crashes and restarts `after` milliseconds later.
  ///
  /// A node that loses its disk counts as faulty until it has caught up. If the run has at most 3f servers, so does a
  /// node that keeps its disk. Its crash is postponed while there would be more faulty nodes than declared, and does
  /// not happen after its last step.
  package struct Restart: Hashable, Sendable {
    package var node: NodeID
    package var at: Double
    package var after: Double
    /// Whether the node still has its checkpoints.
    package var hasDisk: Bool

    package init(_ node: NodeID, at: Double, after: Double, hasDisk: Bool = false) {
      self.node = node
      self.at = at
      self.after = after
      self.hasDisk = hasDisk
    }
  }

  /// All nodes stop, and restart from their checkpoints between `after` and `2 * after` milliseconds later. If the stop
  /// is not orderly, some cannot save their latest state, and some lose their newest checkpoint.
  package struct Outage: Hashable, Sendable {
    package var at: Double
    package var after: Double
    package var isOrderly: Bool
    /// The nodes that restart as new members, without checkpoints.
    package var joining: Set<NodeID>

    package init(at: Double, after: Double, isOrderly: Bool = false, joining: Set<NodeID> = []) {
      self.at = at
      self.after = after
      self.isOrderly = isOrderly
      self.joining = joining
    }
  }

  /// An adversary that knows the state of every node.
  package struct NetworkAdversary: Hashable, Sendable {
    /// The nodes whose incoming and outgoing messages it delays.
    package var delays: DelayedNodes
    /// The longest delay of a message.
    package var hold: Double
    /// When all faulty nodes stop sending for good; nil for never.
    package var silence: Silence?

    package enum DelayedNodes: String, CaseIterable, Sendable {
      case none
      /// Honest nodes that are behind another honest node of their role.
      case behind
      /// Honest nodes that are ahead of another honest node of their role.
      case ahead
    }

    /// When the faulty nodes fall silent. At these moments, honest nodes may depend on them.
    package enum Silence: Hashable, Sendable {
      /// When the first honest server is this many steps ahead of the last.
      case gap(Int)
      /// When honest servers have caught up this many times.
      case catchUps(Int)
    }

    package init(delays: DelayedNodes, hold: Double, silence: Silence? = nil) {
      self.delays = delays
      self.hold = hold
      self.silence = silence
    }
  }

  package init(
    delay: ClosedRange<Double> = 0.1...1, bandwidth: Double? = nil, gradient: Double = 1, late: Late? = nil,
    loss: Loss? = nil,
    slow: [NodeID: Double] = [:], cuts: [Cut] = [], restarts: [Restart] = [], outages: [Outage] = [],
    leaves: [NodeID: Int] = [:], adversary: NetworkAdversary? = nil
  ) {
    self.delay = delay
    self.bandwidth = bandwidth
    self.gradient = gradient
    self.late = late
    self.loss = loss
    self.slow = slow
    self.cuts = cuts
    self.restarts = restarts
    self.outages = outages
    self.leaves = leaves
    self.adversary = adversary
  }
}
