import ByzAggregation
import ByzNumerics
import Synchronization
@testable import ByzProtocol

/// Signs without a key. Every signature except 0 is genuine.
struct StubSigner: Signer {
  /// Counts the checks of signatures.
  final class Checks: Sendable { let count = Atomic(0) }

  var checks = Checks()

  func sign(_ statement: Statement) -> SignedStatement { SignedStatement(statement, signature: [1]) }

  func isGenuine(_ signed: SignedStatement) -> Bool {
    checks.count.add(1, ordering: .relaxed)
    return signed.signature != [0]
  }

  func canSign(for author: NodeID) -> Bool { true }
}

/// The machine in a `SigningMachine`: it sends a momentum for each gradient, and rejects each convicted node.
struct StubMachine: TrainingMachine {
  let id: NodeID
  /// The steps whose vectors it keeps.
  var kept: ClosedRange<Int>?

  var checkpoints: [Checkpoint] { [] }
  var keptVectors: [Message] { [] }
  var progress: TrainingProgress { TrainingProgress() }
  var ruleMemory: RuleMemory { RuleMemory() }
  var lastResult: WorkerResult? { nil }
  func departure(of peer: NodeID) -> Int? { nil }
  func checkInvariants() -> String? { nil }
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { kept?.contains(step) == true }

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    switch event {
    case .gradient(let step, _, let vector, _, _):
      [.send(.vector(.momentum, step: step, vector), to: [.server(0), .server(1)])]
    case .convicted(let node): [.reject(from: node, .convicted)]
    default: []
    }
  }
}

extension Statement.Hash {
  /// A number in place of a hash.
  init(_ number: UInt64) { self.init(SIMD4(number, 0, 0, 0)) }
}

extension SignedStatement {
  convenience init(by author: NodeID, of subject: Statement.Subject, _ number: UInt64, isGenuine: Bool = true) {
    self.init(Statement(by: author, of: subject, Statement.Hash(number)), signature: [isGenuine ? 1 : 0])
  }

  /// Reads `server-2:model:5:7`, by which server-2 signs its model [7] of step 5, or the incarnation
  /// `worker-0:beginning:1`. At the end, `:forged` marks a false signature.
  convenience init?(_ text: String) {
    let words = text.split(separator: ":").map(String.init)
    let numbers = words.compactMap { UInt64($0) }
    guard words.count > 2, let author = NodeID(words[0]), let first = numbers.first, let last = numbers.last else {
      return nil
    }
    let kind = VectorKind.allCases.first { "\($0)" == words[1] }
    guard kind != nil || words[1] == "beginning" else { return nil }
    let subject = kind.map { Statement.Subject.vector($0, step: Int(first)) } ?? .incarnation
    self.init(by: author, of: subject, last, isGenuine: words.last != "forged")
  }

  /// The same text.
  var text: String {
    let subject = if case .vector(let kind, let step) = statement.subject { "\(kind):\(step)" } else { "beginning" }
    return "\(statement.author):\(subject):\(statement.hash.words[0])" + (signature == [0] ? ":forged" : "")
  }
}
