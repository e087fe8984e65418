import ByzPrograms
import ByzAdversary
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Checks that the nodes of a host can run: ports, data, Python, and one gradient or evaluation of the user's program.
package struct Preflight {
  private let hostDirectory: HostDirectory

  /// - Parameter directory: the absolute path of the run on this host.
  package init(hostDirectory: String) { self.hostDirectory = HostDirectory(path: hostDirectory) }

  /// Writes a `PreflightReport` to the run's directory.
  package func run() throws {
    let order = try hostDirectory.enter(orderAt: hostDirectory.preflightOrder)
    let topology = try TopologyFile(path: hostDirectory.preflightTopology).read()
    // The launcher has written this topology, with files to which its user has consented.
    PermittedCode.add(topology.code(of: order.nodes).map(\.path))
    var report = PreflightReport(problems: Self.missingData(for: order.nodes, in: topology))
    // Only the lock shows a later session that the nodes still run. It would start them a second time.
    if order.isDetached, FileLock(path: hostDirectory.preflightOrder).isUnsupported {
      report.problems.append("\(hostDirectory.path) has no file locks; name a local disk with --host-directory")
    }
    if topology.isDescribed,
      let problem = VectorPlacement(topology).problem(running: order.nodes, in: hostDirectory.directory.path)
    {
      report.problems.append(problem)
    }
    do {
      for node in order.nodes { try hostDirectory.directory.checkNoLaterCheckpoints(of: node, in: topology) }
    } catch {
      report.problems.append("\(error)")
    }
    report.busyPorts = order.nodes.filter { $0.role == .server }.compactMap { node in
      topology.nodes[node].flatMap { $0.bind ?? $0.address }.flatMap(busyPort)
    }
    do {
      report.python = try order.python?.choose()
      if let python = report.python { setenv("BYZSGD_PYTHON", python, 1) }
      try JSON.write(report, to: hostDirectory.preflightReport)
      let errors =
        Self.problemsOfCode(for: order.nodes, in: topology)
        + Self.errors(of: order.nodes, in: topology, isResuming: order.policy.isResuming)
      // The user knows the files by their paths on the launcher's host.
      report.problems += errors.map { $0.replacing(hostDirectory.files, with: "") }
    } catch {
      report.problems.append("\(error)")
    }
    report.isComplete = true
    try JSON.write(report, to: hostDirectory.preflightReport)
  }

  /// Data files that `nodes` need and this host lacks, a sentence each, after the field that names them.
  package static func missingData(for nodes: [NodeID], in topology: Topology) -> [String] {
    if nodes.isEmpty { return [] }
    func paths(of role: Role) -> Set<String?> {
      Set(nodes.filter { $0.role == role && topology.hasData($0) }.map { topology.nodes[$0]?.dataPath })
    }
    return topology.model.missingFiles(trainingPaths: paths(of: .worker), testPaths: paths(of: .server))
  }

  /// Python files that `nodes` execute and cannot read here, a sentence each, after the field that names the file.
  package static func missingCode(for nodes: [NodeID], in topology: Topology) -> [String] {
    topology.code(of: nodes).flatMap { file in
      file.source.adviceOnScripts.map { [$0] }
        ?? file.source.mainFiles.compactMap { path in
          access(path, R_OK) == 0 ? nil : "\(file.field): \(path): \(Errno.last)"
        }
    }
  }

  /// As `missingCode`, with the errors in those files. Starts Python if they contain functions.
  package static func problemsOfCode(for nodes: [NodeID], in topology: Topology) -> [String] {
    let unreadable = missingCode(for: nodes, in: topology)
    guard unreadable.isEmpty else { return unreadable }
    let rules =
      nodes.contains(where: topology.callsRule) ? [topology.aggregation.rule].compactMap { CustomFunction($0) } : []
    let attacks = nodes.compactMap { topology.faults[$0] }.flatMap(\.parts).compactMap { fault in
      // Some parameters configure the fault, not the function.
      CustomFunction(fault)?.without(
        (FaultCatalogue.named(CustomFunction.prefix)?.ownParameters(in: fault.parameters) ?? [:]).keys)
    }
    return [CustomFunctions.shared.problem(with: Set(rules + attacks))].compactMap(\.self)
  }

  /// The errors of the user's program on the data of each node, and of the initial model.
  package static func errors(of nodes: [NodeID], in topology: Topology, isResuming: Bool = false) -> [String] {
    var errors: [String] = []
    var testPaths = Set<String?>()
    defer { topology.model.release() }
    for node in nodes where node.role == .worker || testPaths.insert(topology.nodes[node]?.dataPath).inserted {
      let model = topology.model(of: node)
      do {
        if node.role == .server, topology.initialModel != nil, !isResuming {
          try InitialModel(of: topology).check()
        }
        guard model.isUserDefined else { continue }
        // Each node has its own process. A program may load its data only once.
        defer { model.release() }
        let start = try model.initialParameters(seed: topology.seed)
        var run = WorkloadRun(preflightOf: node, in: topology)
        run.precedesResumption = isResuming
        if node.role == .server {
          if topology.hasData(node) { _ = try model.evaluator(in: run).evaluate(start) }
        } else {
          _ = try model.gradientSource(of: node.index, in: run).gradient(at: start, step: 0, draw: 0)
        }
      } catch {
        if !errors.contains("\(error)") { errors.append("\(error)") }
      }
    }
    return errors
  }

  /// The port of `address` if another program listens there.
  private func busyPort(of address: String) -> Int? {
    guard let host = NodePlacement(address: address).resolvedHost, let port = address.split(separator: ":").last else {
      return nil
    }
    let errors = bindErrors(
      host: host == "*" ? "0.0.0.0" : host, port: String(port), type: SOCK_STREAM, flags: AI_NUMERICHOST)
    return errors.first == EADDRINUSE ? Int(port) : nil
  }
}
