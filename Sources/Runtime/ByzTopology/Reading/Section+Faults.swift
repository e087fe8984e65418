import ByzAdversary
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzText

struct FaultValues {
  /// Means "no fault", so that an override or a grid can remove one.
  static let honest = "none"

  private(set) var specifications: [NodeID: FaultSpecification] = [:]
  private var fields: [(first: NodeID, last: NodeID, field: Field)] = []
  /// The field that gives each node its fault.
  private var lastFields: [NodeID: Field] = [:]

  /// - Parameter directory: the directory to which paths are relative.
  init(_ field: Field, directory: String) {
    for entry in field.entries(wanted: "a mapping from nodes to faults, such as {worker-0: reversed}") {
      let member = field.member(entry)
      guard let nodes = Self.nodes(called: entry.key) else {
        member.report(
          "'\(entry.key.shown())' is not the name of a node, such as server-0 or worker-0, or of several, such as "
            + "worker-5-9"
        )
        continue
      }
      fields.append((nodes[0], nodes[nodes.count - 1], member))
      let fault = member.fault(in: directory)
      if let fault, let violation = FaultCatalogue.violation(of: fault, on: nodes[0]) { member.report(violation) }
      // Later entries replace earlier ones.
      for node in nodes {
        specifications[node] = fault
        lastFields[node] = member
      }
    }
  }

  /// The nodes that `worker-5` or `worker-5-9` names; at least one.
  static func nodes(called name: String) -> [NodeID]? {
    if let node = NodeID(name) { return [node] }
    let parts = name.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 3, let first = NodeID("\(parts[0])-\(parts[1])"), let last = NodeID("\(parts[0])-\(parts[2])"),
      first.index < last.index, last.index < PopulationValues.counts.upperBound
    else { return nil }
    return (first.index...last.index).map { NodeID(first.role, $0) }
  }

  /// Reports names of nodes that the run lacks. A range must begin and end with a node, and skips gaps in the ids.
  mutating func restrict(to quorums: Quorums) {
    for (first, last, field) in fields { field.check(quorums.contains(last) ? first : last, in: quorums) }
    specifications = specifications.filter { quorums.contains($0.key) }
  }

  /// Reports the first fault that cannot attack a model with these trained `tensors`.
  func check(_ tensors: [ParameterShape]) {
    for (node, fault) in specifications.sorted(by: { $0.key < $1.key }) {
      if let violation = FaultCatalogue.violation(of: fault, on: tensors), let field = lastFields[node] {
        return field.report(violation)
      }
    }
  }

  /// Reports the first poison that `workload` cannot have, or whose target differs from that of another one.
  func checkPoisons(for workload: any Workload, in training: TrainingParameters) {
    var first: (node: NodeID, fault: Specification)?
    for (node, fault) in specifications.sorted(by: { $0.key < $1.key }) {
      for part in fault.parts {
        guard let poison = part.poison, let field = lastFields[node] else { continue }
        if let violation = workload.violation(of: poison) { return field.report("'\(part.name)' \(violation)") }
        if case .publicGap = poison, training.publicExamples == nil {
          return field.report("'\(part.name)' attacks training.public_examples, and this run has none")
        }
        guard poison.isTargeted else { continue }
        if let first, first.fault.poison != poison {
          return field.report(
            "'\(part)' has another aim than '\(first.fault)' of \(first.node), but a run measures the success of one "
              + "targeted attack; use a run for each")
        }
        first = first ?? (node, part)
      }
    }
  }
}

extension Field {
  /// Reads one fault, or several as a list or joined by ` + `; nil for an honest node, and after an error.
  fileprivate func fault(in directory: String) -> FaultSpecification? {
    guard let value else { return nil }
    let fields: [Field]
    switch value.content {
    case .sequence:
      fields = items() ?? []
      if fields.isEmpty { report("must be one fault or a list of them, such as [reversed, slow:ms=5]") }
    case .scalar(let text, let isPlain):
      fields = text.split(separator: " + ", omittingEmptySubsequences: false).map { part in
        let tree = Tree(content: .scalar(String(part), isPlain: isPlain), origin: origin)
        return Field(path: path, origin: origin, value: tree, problems: problems)
      }
    case .mapping:
      fields = [self]
    }
    let parts = fields.map {
      $0.required("a fault such as reversed").specification(called: "fault", example: "reversed", "scale")?
        .resolved(in: directory)
    }
    let known = parts.compactMap(\.self)
    guard !known.isEmpty, known.count == parts.count, !isHonest(known) else { return nil }
    return FaultSpecification(known)
  }

  /// Whether `parts` is `none`. Reports faults or parameters beside it.
  private func isHonest(_ parts: [Specification]) -> Bool {
    guard let honest = parts.first(where: { $0.name == FaultValues.honest }) else { return false }
    if parts.count > 1 || !honest.parameters.isEmpty {
      report("'\(FaultValues.honest)' means that the node is honest; give it alone, without parameters")
    }
    return true
  }
}
