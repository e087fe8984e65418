import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology

/// theta_0, from which servers start: the file that a topology names in `initial_model`, or else the model's own.
package struct InitialModel {
  private let topology: Topology

  package init(of topology: Topology) { self.topology = topology }

  /// - Throws: errors of the user's program, and if the file cannot be read or belongs to another model.
  package func parameters() throws -> Vector {
    try readingFile { try $0.parameters(of: topology) } ?? topology.model.initialParameters(seed: topology.seed)
  }

  /// Throws what `parameters` would. For a large model it holds no vector, and leaves placeholders to the nodes.
  package func check() throws {
    if topology.vectorBytes >= 64 << 20 { try checkFit() } else { _ = try parameters() }
  }

  /// Throws unless the file can be read, and has the model's tensors if these are known. It runs no program.
  package func checkFit() throws {
    _ = try readingFile { if topology.isDescribed { try $0.checkFit(to: topology.model) } }
  }

  /// The columns and classes of the file; nil if there is none, or it cannot be read here, which `check` reports.
  package func names() -> DataNames? { try? readingFile(\.names) }

  /// Whether the file has a certificate, which only the topology of its own run can check.
  package var hasCertificate: Bool { (try? readingFile { $0.metadata.certificate != nil }) == true }

  /// The SHA-256 of the file in hexadecimal; nil if the topology names none.
  ///
  /// - Throws: unless it has this model's tensors. A partner must not learn the hash of any file that it names.
  package func hash() throws -> String? {
    _ = try readingFile { try $0.checkFit(to: topology.model) }
    return try topology.initialModel.map { try sha256(ofFileAt: $0).hexadecimal }
  }

  /// The result of `read` for the file; nil if the topology names none.
  private func readingFile<Result>(_ read: (ExportedFile) throws -> Result) throws -> Result? {
    guard let path = topology.initialModel else { return nil }
    let file: ExportedFile
    do { file = try ExportedFile(path: path) } catch {
      let nodes = topology.model.hasPlaceholders ? "server and worker" : "server"
      throw Failure(
        description: "initial_model: \(error); each \(nodes) needs a file that \(executableName) export wrote")
    }
    // Errors of the program keep their exit status.
    do { return try read(file) } catch let error as Safetensors.Malformed {
      throw Failure(description: "initial_model: \(error)")
    }
  }

  /// The initial model as a server's checkpoint of step 0, which needs no file; nil if `steps` contains 0, or the
  /// server would have deleted it by now. A run that is so far must not begin anew, even if its files are gone.
  ///
  /// - Parameter steps: the steps of the saved checkpoints.
  package func checkpoint(of node: NodeID, besides steps: some Collection<Int>) throws -> Checkpoint? {
    let every = topology.settings.checkpointEvery
    let kept = Checkpoint.kept(of: Set(steps).union([0]), savedEvery: every)
    let isEarly = every == 0 || steps.allSatisfy { $0 < Checkpoint.kept * every }
    guard node.role == .server, kept.contains(0), isEarly, !steps.contains(0) else { return nil }
    return Checkpoint(step: 0, model: try parameters())
  }
}
