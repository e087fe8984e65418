import ByzProtocol

#if !_endian(little)
  #error("Payloads are sent from memory as they are, in little-endian order: port Codec before building here.")
#endif

/// The format of messages between nodes.
///
/// A message has a header and, for some kinds, a payload, each in one ZeroMQ frame. So a vector is sent from its own
/// memory, and used in that of its frame. It is little-endian binary32, but momentums and increments have the run's
/// `Quantization`. Large vectors travel in `Pieces`.
///
/// | offset | bytes | field                                                      |
/// | -----: | ----: | ---------------------------------------------------------- |
/// |      0 |     4 | magic: the characters `BYZS`                               |
/// |      4 |     2 | version, 18                                                |
/// |      6 |     1 | kind                                                       |
/// |      7 |     1 | role of the sender: 0 server, 1 worker                     |
/// |      8 |     4 | index of the sender in its role                            |
/// |     12 |     4 | number, see `InFlight`                                     |
/// |     16 |     4 | step                                                       |
/// |     20 |     4 | generation of the sender, or of a forwarded vector         |
/// |     24 |     8 | elements of the vector, or see `Kind`                      |
/// |     32 |    32 | SHA-256 of the sender's terms, or else of its topology     |
///
/// Integers are unsigned and little-endian, and 0 in kinds without such a field. The sender is only a claim, which is
/// checked against the link. If vectors are signed, a signature of 64 bytes follows the header of each, and of
/// each hash.
package enum WireFormat {
  package static let version: UInt16 = 20
  /// The length of a header, in bytes.
  package static let headerLength = 64
  /// The length of a topology digest, in bytes.
  package static let digestLength = 32

  static let magic: [UInt8] = Array("BYZS".utf8)

  enum Kind: UInt8 {
    case model = 1
    case momentum = 2
    case gatherModel = 3
    /// The payload is the hash of a server's model, or of its model for a gather.
    case modelHash = 4
    case gatherModelHash = 13
    /// The payload is a `ResumeVote`.
    case resumption = 5
    case checkpoint = 6
    /// A model that another node forwards. The header names its author.
    case forwardedModel = 7
    /// A checkpoint that another node forwards. The header names its author.
    case forwardedCheckpoint = 8
    /// A model for a gather that another server forwards. The header names its author.
    case forwardedGatherModel = 14
    /// The payload is an `AgreementMessage`, of a step or of a gather.
    case momentumAgreement = 9
    case gatherAgreement = 10
    /// A vector that an agreement message has requested. The index of its author replaces the elements.
    case momentumInput = 11
    case gatherInput = 12
    case increment = 15
    /// The step of the base replaces the elements.
    case incrementRequest = 16
    case modelRequest = 17
    case momentumRequest = 18
    case gatherModelRequest = 19
    case checkpointRequest = 20
    case finalModel = 21
    case finalModelRequest = 22
    /// The payload, if any, is the `SignedStatement`s of a certificate.
    case done = 32
    /// The payload is `SignedStatement`s, and their topic replaces the elements.
    case statements = 34
    /// The first message of a new connection.
    case hello = 33
    /// The payload is `MomentumCounts`.
    case counts = 35
    case left = 36
    /// The payload is a `GenerationVote`.
    case generation = 38
    /// The sequence number of the last piece that the sender has read replaces the elements.
    case credit = 39
    case ping = 40
    case pong = 41
    /// The payload has a `LinkState` for each of the sender's peers. The elements are 1 if it only tests its links.
    case claims = 42
    /// The payload is `ClassShares`.
    case classShares = 43
    /// The payload is `DataReports`.
    case dataReports = 44
    /// Their number replaces the elements.
    case examples = 45
    /// The peer's topology differs. The payload is the digest that it sent.
    case refusal = 64

    var hasGeneration: Bool { self != .hello && self != .refusal && self != .credit && self != .claims }

    var hasNumber: Bool {
      switch self {
      case .model, .momentum, .gatherModel, .checkpoint, .forwardedModel, .forwardedCheckpoint, .forwardedGatherModel:
        true
      case .modelRequest, .momentumRequest, .gatherModelRequest, .checkpointRequest, .increment, .incrementRequest: true
      case .finalModel, .finalModelRequest: true
      case .momentumAgreement, .gatherAgreement, .momentumInput, .gatherInput, .gatherModelHash, .ping, .pong: false
      case .modelHash, .resumption, .generation, .statements, .counts, .left, .done, .hello, .refusal,
        .credit, .claims, .classShares, .dataReports, .examples:
        false
      }
    }
  }

  /// The largest frame of an honest node with `dimension` parameters, in bytes, without statements and agreement
  /// messages.
  package static func maxFrameBytes(dimension: Int) -> Int {
    max(headerLength, digestLength, ResumeVote.maxBytes, Pieces.areUsed(for: dimension) ? Pieces.length : 4 * dimension)
  }
}

/// The content of valid frames.
package enum Frame: Equatable, Sendable {
  /// `claimed` is the sender in the header.
  case message(Message, claimed: NodeID)
  /// The first message on a connection from `claimed`.
  case hello(claimed: NodeID)
  /// `claimed` has read the pieces up to this sequence number.
  case credit(UInt64, claimed: NodeID)
  /// What `claimed` says about its links; see `ClaimExchange`.
  case claims([NodeID: LinkState], isTest: Bool, claimed: NodeID)
  /// A message of a peer with the topology `theirs`. `claimed` is nil if this run has no such node.
  case foreign(claimed: NodeID?, theirs: [UInt8])
  /// A peer with the topology `theirs` rejected a message with the topology `seen`.
  case refusal(claimed: NodeID?, theirs: [UInt8], seen: [UInt8])
}

/// Why frames are not a valid message of this run. Such messages are counted and dropped.
package enum WireError: Error, Equatable, Sendable {
  /// There are neither one nor two frames.
  case frameCount(Int)
  case headerLength(Int)
  case magic
  case version(UInt16)
  case kind(UInt8)
  /// The header has a message number or a generation, but messages of its kind have none.
  case reserved
  /// The run does not have the sender in the header, or nodes of its role do not send messages of this kind.
  case sender
  case step(UInt64)
  /// The header has this wrong number of elements.
  case dimension(UInt64)
  /// The payload has this wrong length in bytes; 0 if it is missing.
  case payloadLength(Int)
  /// No node of the run can make a signed statement in the payload.
  case statement
  /// No server of the run can have the `MomentumCounts` in the payload.
  case counts
  /// The payload is not valid `ClassShares`.
  case classShares
  /// The payload is not valid `DataReports`.
  case dataReports
  /// No server of the run can send the `AgreementMessage` in the payload.
  case agreement
  /// No node can say this about its links.
  case claims

  /// A short name for counters.
  package var name: String {
    switch self {
    case .frameCount: "frameCount"
    case .headerLength: "headerLength"
    case .magic: "magic"
    case .version: "version"
    case .kind: "kind"
    case .reserved: "reserved"
    case .sender: "sender"
    case .step: "step"
    case .dimension: "dimension"
    case .payloadLength: "payloadLength"
    case .statement: "statement"
    case .counts: "counts"
    case .classShares: "classShares"
    case .dataReports: "dataReports"
    case .agreement: "agreement"
    case .claims: "claims"
    }
  }
}
