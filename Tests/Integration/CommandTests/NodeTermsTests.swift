import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// A site that starts its nodes without a launcher. The program raises an error, which shows that it was started.
@Suite(.slow) struct NodeTermsTests {
  private let sites = Sites()
  private var root: TemporaryDirectory { sites.root }
  private let started = "the program has started"

  init() throws {
    try root.makeDirectory("beta/data")
    try root.write("import helper\nraise ValueError('\(started)')\n", to: "proposer/program/model.py")
    for name in ["helper.py", "unused.py"] { try root.write("pass\n", to: "proposer/program/\(name)") }
    try root.write(
      """
      model: {python: program/model.py, tensors: {w: [2]}}
      data: {path: data}
      servers: {nodes: [{id: server-0, host: beta, address: "tcp://127.0.0.1:7000"}]}
      workers: {nodes: [{id: worker-0, host: beta}]}
      """, to: "proposer/topology.yaml")
    try sites.agree(on: "first", among: ["beta"], choosing: ["--data", "data"])
  }

  private func node(in directory: String, keys: String, _ more: String...) throws -> Program.Result {
    let files = [root["\(directory)/topology.yaml"], "--keys", root[keys], "--run-directory", root["run"]]
    return try sites.start(at: "beta", ["node", "worker-0", "--resume"] + files + more).wait()
  }

  private func manifests(_ more: String...) throws -> Program.Result {
    let command = ["manifests", root["beta/topology.yaml"], "--image", "byzsgd:1", "--data", root["beta/data"]]
    return try sites.start(at: "beta", command + more).wait()
  }

  private func expect(_ result: Program.Result, refuses text: String, at location: SourceLocation = #_sourceLocation) {
    #expect(result.status == 64, sourceLocation: location)
    #expect(result.errors.contains(text), sourceLocation: location)
    #expect(!result.errors.contains(started), sourceLocation: location)
  }

  @Test func aServiceRunsOnlyTheTerms() throws {
    try root.makeDirectory("service")
    link(root["beta/keys/worker-0.secret"], root["service/worker-0.secret"])
    try expect(node(in: "beta", keys: "service"), refuses: "terms.txt is missing")
    link(root["beta/keys/terms.txt"], root["service/terms.txt"])
    #expect(try node(in: "beta", keys: "service").errors.contains(started))

    try expect(node(in: "beta", keys: "service", "--fault", "worker-0=reversed"), refuses: "worker-0 would attack")
    try expect(node(in: "beta", keys: "service", "--fault", "beta=restart"), refuses: "would attack or fail")
    try expect(node(in: "beta", keys: "service", "--set", "security=none"), refuses: "links are not protected")
    try root.write("leak = True\n", to: "beta/program-1/helper.py")
    try expect(node(in: "beta", keys: "service"), refuses: "+ file \"helper.py\"")
    try expect(node(in: "beta", keys: "nowhere"), refuses: "cannot read the secret key")
  }

  @Test func manifestsNeedTheTerms() throws {
    try expect(manifests("--site", "beta", "--keys", root["nowhere"]), refuses: "name their directory with --keys")
    try expect(manifests("--keys", root["beta/keys"]), refuses: "name it with --site")
    try expect(manifests("--site", "beta", "--keys", root["beta/keys"]), refuses: "accept that with --no-sandbox")
    unlink(root["beta/keys/terms.txt"])
    try expect(manifests("--site", "beta", "--keys", root["beta/keys"]), refuses: "terms.txt is missing")
  }

  /// Kubernetes mounts each file as a link into a hidden directory.
  private func mount(_ text: String, as name: String, in volume: String) throws {
    chmod(try root.write(text, to: "\(volume)/..data/\(name)"), 0o600)
    let top = name.prefix { $0 != "/" }
    symlink("..data/\(top)", root["\(volume)/\(top)"])
  }

  @Test func aPodRunsOnlyTheTerms() throws {
    let yaml = try manifests("--site", "beta", "--keys", root["beta/keys"], "--no-sandbox").output
    #expect(yaml.contains("--no-sandbox, --allow-path, \(root["beta/data"])]"))
    for file in yaml.matches(of: #/([\w.]+): \|\+?\n((?:    .*\n|\n)*)/#) {
      let text = file.2.split(separator: "\n").map { "\($0.dropFirst(4))\n" }.joined()
      try mount(
        text.replacing("/etc/byzsgd", with: root["pod"]), as: String(file.1).replacing("..", with: "/"), in: "pod")
    }
    for item in yaml.matches(of: #/\{key: ([\w-]+\.secret|terms\.txt), path/#) {
      try mount(String(contentsOfFile: root["beta/keys/\(item.1)"], encoding: .utf8), as: String(item.1), in: "secret")
    }
    #expect(
      try node(in: "pod", keys: "secret", "--no-sandbox", "--allow-path", root["beta/data"]).errors.contains(started))
    try mount("leak = True\n", as: "program/helper.py", in: "pod")
    try expect(node(in: "pod", keys: "secret"), refuses: "+ file \"helper.py\"")
  }
}
