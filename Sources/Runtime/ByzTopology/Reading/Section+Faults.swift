import ByzAdversary
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzText

/// The section `faults`, and the options `--fault`.
///
/// The entries of the file add up. One from `--set` or a grid replaces what its nodes had before. So does a node's
/// first `--fault`, and further ones add to it.
struct FaultValues {
  /// Means "no fault", so that a later entry can remove one.
  static let honest = "none"

  private struct Entry {
    enum Source { case file, assignment, option }

    /// A node, a range of nodes, or a site.
    let name: String
    let source: Source
    let field: Field
    /// Nil for `none`, and after an error.
    let fault: FaultSpecification?
  }

  private let entries: [Entry]
  /// For each node, the entries that count. `resolve` finds them.
  private var entriesOfNodes: [NodeID: [Entry]] = [:]

  /// - Parameter options: those of `--fault`.
  init(_ field: Field, options: [Tree.Entry]) {
    func read(_ entry: Tree.Entry, from source: Entry.Source) -> Entry {
      let member = field.member(entry)
      let fault = member.fault()
      // The faults of a site are checked once its nodes are known.
      if let fault, let node = NodeID.all(called: entry.key)?.first,
        let violation = FaultCatalogue.violation(of: fault, on: node)
      {
        member.report(violation)
      }
      return Entry(name: entry.key, source: source, field: member, fault: fault)
    }
    let written = field.entries(wanted: "a mapping from nodes to faults, such as {worker-0: reversed}")
    entries =
      written.map { read($0, from: $0.isOverride ? .assignment : .file) } + options.map { read($0, from: .option) }
  }

  /// The faults of all entries, whichever nodes these name.
  var allParts: [Specification] { entries.flatMap { $0.fault?.parts ?? [] } }

  var specifications: [NodeID: FaultSpecification] {
    entriesOfNodes.mapValues { FaultSpecification($0.flatMap { $0.fault?.parts ?? [] }) }
  }

  /// Each node's faults with the fields that give them, in the order of the nodes.
  private var given: [(node: NodeID, fault: FaultSpecification, field: Field)] {
    entriesOfNodes.sorted { $0.key < $1.key }.flatMap { node, entries in
      entries.compactMap { entry in entry.fault.map { (node: node, fault: $0, field: entry.field) } }
    }
  }

  /// Finds the nodes of each entry, and reports names that the run lacks.
  mutating func resolve(in quorums: Quorums, placements: [NodeID: NodePlacement]) {
    for entry in entries {
      for node in nodes(of: entry, in: quorums, placements) {
        let addsUp =
          entry.fault != nil && entry.source != .assignment && entry.source == entriesOfNodes[node]?.last?.source
        if !addsUp { entriesOfNodes[node] = nil }
        if entry.fault != nil { entriesOfNodes[node, default: []].append(entry) }
      }
    }
  }

  /// A range must begin and end with a node, and skips gaps in the ids.
  private func nodes(of entry: Entry, in quorums: Quorums, _ placements: [NodeID: NodePlacement]) -> [NodeID] {
    if let range = NodeID.all(called: entry.name), let first = range.first, let last = range.last {
      entry.field.check(quorums.contains(last) ? first : last, in: quorums)
      return range.filter(quorums.contains)
    }
    let nodes = quorums.nodeIDs.filter { placements[$0]?.resolvedSite == entry.name }
    if nodes.isEmpty {
      let sites = Set(placements.values.compactMap(\.resolvedSite)).sorted().map { $0.shown() }
      entry.field.report(
        "'\(entry.name.shown())' is not the name of a node, such as server-0 or worker-0, or of several, such as "
          + "worker-5-9" + (sites.isEmpty ? "" : ", or of a site: \(shortList(sites))"))
    }
    let violations = nodes.compactMap { node in entry.fault.flatMap { FaultCatalogue.violation(of: $0, on: node) } }
    if let violation = violations.first { entry.field.report(violation) }
    return violations.isEmpty ? nodes : []
  }

  /// Reports the first fault that would not begin in a run of `steps` steps.
  func check(steps: Int, includingFile: Bool) {
    for entry in entriesOfNodes.sorted(by: { $0.key < $1.key }).flatMap(\.value) {
      guard let fault = entry.fault, includingFile || entry.source != .file else { continue }
      if let violation = FaultCatalogue.violation(of: fault, inRunOf: steps) { return entry.field.report(violation) }
    }
  }

  /// Reports the first fault that cannot attack a model with these trained `tensors`.
  func check(_ tensors: [ParameterShape]) {
    for (_, fault, field) in given {
      if let violation = FaultCatalogue.violation(of: fault, on: tensors) { return field.report(violation) }
    }
  }

  /// Reports the first poison that `workload` cannot have, or whose target differs from that of another one.
  func checkPoisons(for workload: any Workload, in training: TrainingParameters) {
    var first: (node: NodeID, fault: Specification)?
    for (node, fault, field) in given {
      for part in fault.parts {
        guard let poison = part.poison else { continue }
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

extension NodeID {
  /// The nodes that `worker-5` or `worker-5-9` names; at least one.
  package static func all(called name: String) -> [NodeID]? {
    let name = name.lowercased()
    if let node = NodeID(name) { return [node] }
    let parts = name.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 3, let first = NodeID("\(parts[0])-\(parts[1])"), let last = NodeID("\(parts[0])-\(parts[2])"),
      first.index < last.index, last.index < Population.counts.upperBound
    else { return nil }
    return (first.index...last.index).map { NodeID(first.role, $0) }
  }
}

extension InjectedFailure {
  /// Parses the argument of `byzsgd inject`, which is written as in a topology.
  package init(argument text: String) throws(TopologyError) {
    let origin = Origin.option("inject", text)
    let problems = Problems()
    let value = Tree(content: .scalar(text, isPlain: false), origin: origin)
    let fault = Field(origin: origin, value: value, problems: problems).fault()
    try problems.throwIfAny()
    guard let fault, fault.parts.count == 1 else { throw origin.error("give one failure, such as pause:ms=3000") }
    if fault.failures.isEmpty, FaultCatalogue.named(fault.parts[0].name) != nil {
      throw origin.error("this is an attack; a node can get one only at its start, with --fault")
    }
    if let violation = FaultCatalogue.violation(of: fault, on: .server(0)) { throw origin.error(violation) }
    self = fault.failures[0]
  }
}

extension Field {
  /// Reads one fault, or several as a list or joined by ` + `; nil for an honest node, and after an error.
  fileprivate func fault() -> FaultSpecification? {
    guard let value else { return nil }
    let fields: [Field]
    switch value.content {
    case .sequence:
      fields = items() ?? []
      if fields.isEmpty { report("must be one fault or a list of them, such as [reversed, slow:ms=5]") }
    case .scalar(let text, _) where text.contains(#/=[0-9.]+ ?\+[a-z]|=[0-9.]+\+ [a-z]/#):
      return fail("'\(text.shown())' is not one fault; \(FaultSpecification.adviceOnJoining)")
    case .scalar(let text, let isPlain):
      fields = text.split(separator: " + ", omittingEmptySubsequences: false).map { part in
        let tree = Tree(content: .scalar(String(part), isPlain: isPlain), origin: origin)
        return Field(path: path, origin: origin, value: tree, problems: problems, directory: directory)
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
