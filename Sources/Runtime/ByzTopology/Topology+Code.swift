import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// A Python file or Flower app that a topology names and nodes execute: a program, a rule or an attack.
package struct CodeFile: Hashable, Sendable {
  /// The field that names the file.
  package let field: String
  package let source: ProgramSource

  /// The absolute path of the file, or of the app's directory.
  package var path: String { source.path }

  /// The last component of the path, or `.` for an app.
  package var name: String { source.name }

  package static func name(of path: String) -> String { path.pathNames.last ?? path }
}

extension Topology {
  /// The field that names the user's program.
  package var programField: String {
    model is SwiftModel ? "model.swift" : "model.\(model.code?.key ?? "python")"
  }

  /// The Python files that `nodes` execute, each once.
  ///
  /// - Parameter nodes: nil for all.
  package func code(of nodes: [NodeID]? = nil) -> [CodeFile] {
    let nodes = nodes ?? quorums.nodeIDs
    if nodes.isEmpty { return [] }
    var files = model.code.map { [CodeFile(field: programField, source: $0)] } ?? []
    func add(_ specification: Specification, _ field: String) {
      guard let function = CustomFunction(specification), function.isInFile else { return }
      files.append(CodeFile(field: field, source: .file(function.location)))
    }
    if nodes.contains(where: callsRule) { add(aggregation.rule, "training.aggregation") }
    for node in nodes { for part in faults[node]?.parts ?? [] { add(part, "faults.\(node)") } }
    var seen: Set<String> = []
    return files.filter { seen.insert($0.path).inserted }
  }

  /// Whether `node` calls the aggregation rule: every server does, and so does an attacker that searches against it.
  package func callsRule(_ node: NodeID) -> Bool { node.role == .server || faults[node]?.callsRule == true }

  /// The same run with copies of its code, which have their whole paths beneath `root`.
  ///
  /// The data directory moves along if it is that of the program, as it is by default.
  package func movingCode(beneath root: String) -> Topology {
    let moved = movingCode { root + $0.path }
    guard let directory = moved.model.code?.directory, commonDataPath == model.code?.directory else { return moved }
    return moved.readingData(in: directory)
  }

  /// The same run with each Python file or app at the path that `destination` returns.
  package func movingCode(_ destination: (ProgramSource) -> String) -> Topology {
    with { topology in
      func relocate(_ path: String) -> String { destination(.file(path)) }
      topology.model = model.changingProgram { $0.running(destination($0.source)) }
      let moved = AggregationSpecification(
        rule: aggregation.rule.movingCode(relocate), preAggregations: aggregation.preAggregations)
      // A valid rule stays valid under another path.
      if moved != aggregation, let rule = try? AggregationRules.rule(moved, custom: { CustomRule($0) }) {
        topology.rule = rule
      }
      topology.faults = faults.mapValues { FaultSpecification($0.parts.map { $0.movingCode(relocate) }) }
    }
  }
}

extension TopologyFile {
  /// The absolute paths of the code that these arguments of `--set` and `--fault` name for this topology.
  package func code(namedIn assignments: [String], faults: [String]) -> [String] {
    // A tree of the options alone names exactly their files. Errors in it are reported elsewhere.
    let origin = Origin.option("--set", "")
    var tree = Tree(content: .mapping([]), origin: origin)
    for assignment in assignments { try? Assignment(option: assignment).apply(to: &tree) }
    let faultOptions = faults.compactMap { try? Tree.Entry(fault: $0) }
    let root = Field(origin: origin, value: tree, problems: Problems(), directory: directory)
    let functions =
      [root["training"]["aggregation"].aggregationRule()?.specification.rule].compactMap(\.self)
      + FaultValues(root["faults"], options: faultOptions).allParts
    let app = root["model"]["flower"].filePath().map { ProgramSource(named: $0).path }
    return [root["model"]["python"].filePath(), app].compactMap(\.self)
      + functions.compactMap { CustomFunction($0) }.filter(\.isInFile).map(\.location)
  }
}
