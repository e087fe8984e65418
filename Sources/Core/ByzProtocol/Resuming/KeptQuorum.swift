import ByzNumerics

/// The signed models whose median a node used last. The node forwards them to servers that have fallen behind.
///
/// Such a server adopts the median of 2 f_ps + 1 servers' models of a later step. If Byzantine servers take part
/// until some honest ones have fallen behind, and then fall silent, too few servers have a model of that step. But each
/// node that has completed the step has received enough, and can forward them, since they are signed.
///
/// For example, 2 of 8 servers are Byzantine. A worker needs 6 models, and a server that has fallen behind needs 5:
///
/// |                | of step 7                                                   |
/// | -------------- | ----------------------------------------------------------- |
/// | servers 0 to 3 | each has its own model: 4 of the 5 that are needed          |
/// | servers 4, 5   | are at step 5                                               |
/// | servers 6, 7   | sent their models to workers, and have been silent since    |
/// | a worker       | keeps the signed models of the servers 0 to 3, 6 and 7: 6   |
///
/// Every honest server catches up if n_ps >= 3 f_ps + 1:
///
/// 1. An honest server at step t has used momentums of f_w + 1 honest workers, which keep models of step t - 1 or
///    newer.
/// 2. Let c be the newest step of which an honest node keeps a quorum. Every honest server can get it, and reaches step
///    c.
/// 3. An honest server at step c + 1 was at step c before. Otherwise it would have adopted step c + 1, and would keep a
///    quorum of it. It still serves its model of step c.
/// 4. So every honest worker gets its quorum of step c, and every honest server reaches step c + 1.
///
/// If all nodes were stopped, c may be the step from which servers resumed. Then they keep checkpoints. These do not
/// count together with models: an honest server may sign two checkpoints of one step, so a Byzantine one could send a
/// second model as a checkpoint, and could not be convicted. So a server that has fallen behind needs 2 f_ps + 1
/// checkpoints. Each server keeps that many, its own among them.
struct KeptQuorum {
  private var kind = VectorKind.model
  private var step = -1
  private var vectors: [(sender: NodeID, vector: Vector)] = []

  mutating func keep(_ vectors: [(sender: NodeID, vector: Vector)], of step: Int, as kind: VectorKind = .model) {
    guard step > self.step else { return }
    self.kind = kind
    self.step = step
    self.vectors = vectors
  }

  func holds(_ kind: VectorKind, _ step: Int, from server: NodeID) -> Bool {
    step == self.step && kind == self.kind && vectors.contains { $0.sender == server }
  }

  var forwarded: [Message] { vectors.map { .forwarded(kind, step: step, $0.vector, of: $0.sender) } }

  /// The reply to `server`, which requests vectors of `first` or newer steps. It gets its own vector back only if the
  /// others are fewer than `count`.
  ///
  /// - Parameter node: the sender, which signs its own checkpoint anew.
  func messages(for server: NodeID, from first: Int, _ count: Int, by node: NodeID) -> [Message] {
    guard step >= first else { return [] }
    let ordered = vectors.filter { $0.sender != server } + vectors.filter { $0.sender == server }
    return ordered.prefix(count).map { sender, vector in
      sender == node && kind == .checkpoint
        ? .vector(kind, step: step, vector) : .forwarded(kind, step: step, vector, of: sender)
    }
  }
}
