import ByzSites
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Writes a model of a run. It executes nothing unless it gets a `program`.
package struct ModelExport {
  let model: ChosenModel
  /// The Python program that the user has named, which adds frozen and tied tensors.
  package var program: (path: String, admission: Admission)?
  /// The worker whose local tensors the program adds.
  package var localWorker: NodeID?

  package init(model: ChosenModel) { self.model = model }

  private var directory: RunDirectory { model.directory }
  private var topology: Topology { model.topology }

  /// Writes a safetensors file, and returns the lines that describe it.
  package func write(toFile path: String) throws -> String {
    try OutputFile(path: path, inputs: [topology.initialModel].compactMap(\.self)).check()
    // Beside the file, since frozen tensors may not fit into the directory for temporary files.
    let scratch = RunDirectory.absolute("\(path).added-\(getpid())")
    let additions = program.map { _ in "\(scratch)/added.safetensors" }
    defer { try? FileManager.default.removeItem(atPath: scratch) }
    if let additions {
      try FileManager.default.createDirectory(atPath: scratch, withIntermediateDirectories: false)
      let local = try localState()
      try startProgram().writeAdditions(for: model.parameters, seed: topology.seed, local: local, to: additions)
    }
    let certificate = certificate()
    let isCertified = certificate?.signatures.count ?? 0 >= topology.quorums.certificateSize
    return try checkingUsage {
      try ExportedFile.write(model.parameters, of: topology, adding: additions, certificate: certificate, to: path)
      return "\(path): \(model.origin)\n\(try ExportedFile(path: path).text(isCertified: isCertified))"
    }
  }

  /// Lets the model's library write a directory, and returns the lines that describe it.
  package func write(toDirectory path: String) throws -> String {
    // The library replaces files one by one, and they may be those of the model that the program loads.
    try require(RunDirectory.isUnused(path), "\(path) is not empty; name a new directory")
    let local = try localState()
    let running = try startProgram()
    let target = realPath(RunDirectory.absolute(path))
    if Confinement.current?.sandbox == nil {
      try running.save(model.parameters, seed: topology.seed, local: local, to: target)
    } else {
      // The working directory gets its name back only once it is swept.
      let saved = "\(target).saved-\(getpid())/.export"
      defer { try? FileManager.default.removeItem(atPath: parentDirectory(of: saved)) }
      try FileManager.default.createDirectory(atPath: saved, withIntermediateDirectories: true)
      try running.save(model.parameters, seed: topology.seed, local: local, to: saved)
      try require(
        rename(saved, target) == 0, "\(path): the program's files could not be checked, or not be moved there")
    }
    return "\(path): \(model.origin)\nmodel hash: \(topology.hash(ofModel: model.parameters))\n"
  }

  /// Prints why the file gets no certificate, or one that is not enough, if the run could have given one.
  private func certificate() -> Certificate? {
    guard topology.agreesOnInputs else { return nil }
    guard model.step == topology.training.steps else {
      note("note: the file gets no certificate, since servers sign only the model after the last step")
      return nil
    }
    guard directory.readSummary()?.traceDigest == nil else {
      note("note: the file gets no certificate, since the servers of a simulated run have no keys")
      return nil
    }
    let certificate = directory.certificate(ofModel: topology.exportedHash(of: model.parameters), in: topology)
    let count = certificate?.signatures.count ?? 0
    if count < topology.quorums.certificateSize {
      for file in directory.damagedSignatures(in: topology) { note("warning: \(RunDirectory.shown(file)) is damaged") }
      note(
        "warning: this directory has \(count) of the \(topology.quorums.certificateSize) signatures that a certificate "
          + "of this model needs. \(executableName) collect merges those of other sites. If the other servers have not "
          + "signed it, resume the run with all honest ones")
    }
    return certificate
  }

  private func localState() throws -> (state: String, step: Int)? {
    guard let localWorker else { return nil }
    if model.topology.hasLocalLayers { try directory.checkLocalLayersAreKept(of: localWorker) }
    return (state: try directory.makeProgramState(of: localWorker, isKept: true), step: model.step)
  }

  private func startProgram() throws -> PythonModel {
    let (path, admission) = try unwrap(program, "name the Python program of this model, as the last argument")
    // A script may load its data before it has made its model.
    let data = try topology.programData(of: topology.nodes(ofSite: model.site)).filter(isDirectory)
    return try model.program(at: path, of: localWorker, reading: data, admission)
  }
}
