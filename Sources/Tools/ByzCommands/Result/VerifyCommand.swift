import ByzOperations
import ByzPrograms
import ArgumentParser
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct VerifyCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "verify", abstract: "Check a model's certificate, or a proof against a node.",
    discussion: """
      If the servers of a run agreed on their inputs, its exported model has a certificate: the servers' signatures \
      of its hash. This command shows which servers signed, and whether there are enough of them. It needs only the \
      file, and the digest that the members of the run have published:

        \(executableName) verify model.safetensors DIGEST

      With the run's topology in place of the digest, it also checks the names of the sites, and can check the program.

      A node equivocates if it sends different vectors to peers that should all get the same one. In a run with \
      signatures, its own signatures prove this, and honest nodes save the proof in their directories:

        \(executableName) verify evidence-worker-5.json topology.yaml

      A signature cannot be forged without the node's secret key, so you can accept such files from any source. The \
      digest or the topology vouches for the public keys, and must come from a source that you trust.

      Exit status: 0 if the model is certified or the proof is valid, 1 if not, and 7 if a certified model has further \
      tensors that no server has signed.
      """)

  @Argument(
    help: "An exported model, NAME.safetensors, or a proof, evidence-NODE.json.",
    completion: .file(extensions: ["safetensors", "json"]))
  var file: String

  @Argument(
    help: "The run's topology, a YAML file; or for a model, its digest.",
    completion: .file(extensions: ["yaml", "yml"]),
    transform: pathOrExample)
  var topology: String

  @OptionGroup var overrides: TopologyOverrides

  @Option(
    help: "Also check that the sites ran the program in this directory. It is not executed.", completion: .directory)
  var program: String?

  @Flag(help: "Print the result for a model as JSON.")
  var json = false

  func perform() throws -> Int32 {
    try require(overrides.faults.isEmpty, "--fault: signatures do not depend on injected faults")
    // A browser may append a number to the name.
    let isModel = URL(filePath: file).lastPathComponent.contains(".safetensors")
    try require(
      isModel || !json && program == nil, "--json and --program are only for a model, whose name ends in .safetensors")
    // A missing file is an error, not an invalid one.
    try require(access(file, R_OK) == 0, "cannot read \(file): \(Errno.last)")
    // A forger could send a topology whose file has the digest as its name.
    let typed = topology.typedHash
    guard typed.allSatisfy(\.isHexDigit), typed.count == 64 || access(topology, F_OK) != 0 else {
      return try isModel ? report(checkModel()) : verifyProof()
    }
    let digest = try unwrap(
      [UInt8](hexadecimal: typed).flatMap { $0.count == 32 ? $0 : nil },
      "'\(topology.shown())' is no file, and a digest has 64 digits, not \(typed.count)")
    try require(
      isModel && program == nil && overrides.fields.assignments.isEmpty,
      "a proof, --program and --set need the run's topology in place of its digest")
    return try report(CertificateCheck(ofFileAt: file, digest: digest))
  }

  private func report(_ check: CertificateCheck) throws -> Int32 {
    try StandardOutput.write(json ? JSON.text(of: check) : Data(check.text.utf8))
    return check.exitStatus
  }

  private func checkModel() throws -> CertificateCheck {
    let model = try? ExportedFile(path: file)
    let topology = try overrides.readDescribed(self.topology) { model?.namesRun(of: $0) == true }
    try require(
      topology.quorums.serverIDs.allSatisfy { topology.publicKeys[$0] != nil },
      "\(self.topology) lacks the servers' public keys. Either the run had no signatures, as in a simulation, "
        + "and so no certificate. Or this is not the topology exactly as the nodes ran it, which is the topology.yaml "
        + "of a run directory")
    if let model = topology.model as? SwiftModel { try require(program == nil, "--program: \(model.caveat)") }
    let sealed = try checkingUsage(of: "--program") {
      try program.map { try SealedProgram(directory: RunDirectory.absolute($0), in: topology) }
    }
    return CertificateCheck(ofFileAt: file, in: topology, program: sealed)
  }

  private func verifyProof() throws -> Int32 {
    let proof = Result { try EvidenceFile.read(file) }
    let topology = try overrides.readDescribed(self.topology) { (try? proof.get().run) == $0.digestText }
    let evidence: Evidence
    do {
      evidence = try proof.get().check(in: topology)
    } catch {
      try StandardOutput.write(Data("not proven: \(error)\n".utf8))
      return ExitStatus.failed
    }
    guard let conviction = Conviction(evidence, provenTo: []) else { return ExitStatus.failed }
    return try finish(printing: "proven: \(conviction.sentence)\n")
  }
}
