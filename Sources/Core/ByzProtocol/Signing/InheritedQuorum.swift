/// The signed vectors that a node kept for others (`KeptQuorum`) when it left a generation.
///
/// Attackers can cause a generation while honest servers lag, and then fall silent. If q_ps < 3 f_ps + 1, the honest
/// servers' checkpoints are then too few for those that lag. So nodes still forward these vectors, which count as
/// checkpoints of their authors. That is as safe as a checkpoint, which may be of any earlier generation, too.
struct InheritedQuorum {
  private var vectors: [(message: Message, signed: SignedStatement)] = []
  private var replies: ReplyThrottle
  private let count: Int

  init(_ configuration: ProtocolConfiguration) {
    replies = ReplyThrottle(configuration.settings, dimension: configuration.dimension)
    count = configuration.adoptionQuorum
  }

  /// Keeps the previous vectors if the generation that ends has had none.
  mutating func replace(with new: [(message: Message, signed: SignedStatement)]) {
    if !new.isEmpty { vectors = new }
  }

  mutating func forget(before step: Int) {
    guard vectors.first?.signed.statement.step ?? .max < step else { return }
    vectors = []
    replies.forget(before: .max)
  }

  /// The reply to `server`, which requests models of `first` or newer steps. Its own vector comes last.
  mutating func send(from first: Int, to server: NodeID, at time: Duration) -> [Action] {
    let others = vectors.filter { $0.signed.statement.author != server }
    let own = vectors.filter { $0.signed.statement.author == server }
    return (others + own).filter { $0.signed.statement.step >= first }.prefix(count)
      .filter { !replies.send([$0.message], to: server, at: time).isEmpty }
      .map { .forward($0.message, $0.signed, to: [server]) }
  }
}
