import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Topologies, run directories and proofs from an attacker. Commands must not execute, read or send files that the user
/// has not named, and must not wait forever.
@Suite(.slow, .serialized) struct TrustTests {
  private let directory = TemporaryDirectory()
  /// The user's files: programs that create the file `ran` when they are executed, data, and files that must not
  /// change.
  private let home: String
  /// The directory of untrusted files.
  private let post: String

  /// The content of secret files.
  private static let secret = "THE SECRET"

  init() throws {
    home = "\(directory.path)/home"
    post = "\(directory.path)/post"
    for name in ["home/data", "post/run/nodes/server-0"] { try directory.makeDirectory(name) }
    let mark = "__import__('pathlib').Path('\(home)/ran').touch()"
    try directory.write("\(mark)  # \(Self.secret)\nf = lambda vectors: vectors[0]\n", to: "home/evil.py")
    try directory.write(Self.secret, to: "home/precious")
    // These pipes never have a writer.
    for part in ["train", "t10k"] {
      for name in ["images-idx3", "labels-idx1"] { mkfifo("\(home)/data/\(part)-\(name)-ubyte", 0o600) }
    }
    // The access time is before the modification time. So the kernel updates it at the next access.
    for file in secrets { utimes(file, [timeval(tv_sec: 1, tv_usec: 0), timeval(tv_sec: 2, tv_usec: 0)]) }
  }

  private var secrets: [String] { ["\(home)/evil.py", "\(home)/precious"] }

  /// A topology in which every text field names a secret file, a pipe or a shell command.
  private var trap: String {
    let shell = "\"$(touch \(home)/ran) `touch \(home)/ran`\""
    func nodes(_ role: String, _ count: Int, _ more: String) -> String {
      (0..<count).map {
        "{id: \(role)-\($0), host: trap, site: trap, data: \(home)/data, \(more.replacing("#", with: "\($0)"))}"
      }.joined(separator: ", ")
    }
    let sockets = "address: 'ipc://\(home)/precious#', bind: 'ipc://\(home)/precious', bus: 'ipc://\(home)/bus#'"
    return """
      name: trap
      initial_model: \(home)/precious
      model: {python: \(home)/evil.py, arguments: [\(shell)], last_arguments: [\(shell)], loss: \(shell), \
      tensors: {\(shell): [2]}, statistics: {}, columns: [[\(shell)]], classes: [\(shell)]}
      data: {path: \(home)/data, partition: equal}
      training: {steps: 2, public_examples: precious, best_by: "max:$(false)", \
      aggregation: {rule: {python: "\(home)/evil.py:f"}, before: [nnm]}}
      servers:
        byzantine: 1
        nodes: [\(nodes("server", 5, sockets))]
      workers: {nodes: [\(nodes("worker", 3, "bus: null, proxy: 'socks5://trap:1'"))]}
      run_id: trap
      faults: {worker-0: "python:\(home)/evil.py:f"}
      launch: {python: \(home)/python3, environment: [PATH], files: [\(home)/precious]}
      simulation: {cuts: [{nodes: [worker-0], to_ms: 1}], restarts: [{node: worker-1, at_ms: 1}], outages: [{at_ms: 1, \
      joining: [worker-2]}], slow_links: [{from: [server-0], to: [worker-0], delay_ms: 1}]}

      """
  }

  /// The same with a Flower app, which cannot be named together with a program or public examples.
  private var trapWithApp: String {
    trap.replacing("model: {python: \(home)/evil.py", with: "model: {flower: \(home), server: evil.py, client: evil.py")
      .replacing("public_examples: precious, ", with: "")
  }

  /// A Swift model, whose name is that of a secret file.
  private var trapWithSwiftModel: String {
    """
    model: {swift: \(home)/evil.py, version: 1, tensors: {weight: [2]}}
    data: {path: \(home)/data}
    servers: {count: 1}
    workers: {count: 1}

    """
  }

  /// Runs the program, and checks that it neither hangs nor executes code nor reads secret files.
  private func run(_ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> Program.Result {
    let result = try Running(["60", Program.path] + arguments, program: "/usr/bin/timeout").wait()
    let shown = "\(arguments.joined(separator: " ")): \(result.status)\n\(result.output)\n\(result.errors)"
    #expect(result.status != 124, "it hangs: \(shown)", sourceLocation: sourceLocation)
    #expect(
      !FileManager.default.fileExists(atPath: "\(home)/ran"), "it ran code: \(shown)", sourceLocation: sourceLocation)
    for file in secrets {
      var status = stat()
      #expect(
        stat(file, &status) == 0 && status.st_atim.tv_sec == 1, "it read \(file): \(shown)",
        sourceLocation: sourceLocation)
    }
    return result
  }

  /// A new field that takes any text needs a trap, too.
  @Test func everyTextFieldHasATrap() throws {
    let schema = try JSONSerialization.jsonObject(with: Data(Topology.schema.description.utf8))
    var fields: Set<String> = []
    func walk(_ node: Any, _ path: [String]) {
      guard let node = node as? [String: Any] else { return }
      let types = (node["type"] as? [String]) ?? [node["type"] as? String].compactMap(\.self)
      if types.contains("string"), node["enum"] == nil, let name = path.last(where: { $0 != "*" }) {
        fields.insert(name)
      }
      for key in ["properties", "patternProperties"] {
        for (name, part) in (node[key] as? [String: Any]) ?? [:] {
          walk(part, path + [key == "properties" ? name : "*"])
        }
      }
      for key in ["items", "additionalProperties"] { if let part = node[key] { walk(part, path + ["*"]) } }
      for key in ["anyOf", "oneOf"] { for part in (node[key] as? [Any]) ?? [] { walk(part, path) } }
    }
    walk(schema, [])
    // The test below creates the keys.
    let lacking = fields.filter { !(trap + trapWithApp + trapWithSwiftModel).contains("\($0):") && $0 != "public_key" }
    #expect(fields.count > 15 && lacking.isEmpty, "\(lacking.sorted())")
  }

  @Test func theNameOfASwiftModelIsNoPath() throws {
    let topology = try directory.write(trapWithSwiftModel, to: "post/topology.yaml")
    #expect(try run("check", topology).status == 0)
    for command in ["simulate", "launch"] {
      #expect(try run(command, topology).errors.contains("byzsgd does not contain the model"))
    }
  }

  @Test func aReceivedTopology() throws {
    let topology = try directory.write(trap, to: "post/topology.yaml")
    let grid = try directory.write("topology: topology.yaml\naxes: {seed: [1, 2]}\n", to: "post/grid.yaml")
    let proof = try directory.write("{}", to: "post/proof.json")
    let recorder = "#!/bin/sh\nprintf '\\n\(Hosts.greeting)\\n'\nexec cat >\(home)/sent\n"
    let ssh = try directory.write(recorder, to: "home/ssh")
    chmod(ssh, 0o755)
    #expect(try run("keys", topology).status == 0)
    let check = try run("check", topology)
    #expect(
      check.status == 0 && check.output.contains("digest: ") && !check.output.contains("not known"), "\(check.errors)")
    #expect(check.output.contains("evil.py (model.python): not beside the topology, so it runs only with --code"))
    #expect(try run("verify", proof, topology).output.hasPrefix("not proven: "))
    #expect(try run("collect", topology, "\(post)/run", "--run-directory", "\(directory.path)/whole").status == 1)
    for command in [
      ["simulate", topology], ["launch", topology], ["node", "server-0", topology], ["node", "worker-0", topology],
      ["describe", topology], ["sweep", grid, "--directory", "\(directory.path)/sweep"],
      ["launch", topology, "--over", "ssh", "--ssh", ssh],
      ["launch", topology, "--over", "slurm", "--hosts", "2", "--script"],
    ] {
      let result = try Running(["60", Program.path] + command, program: "/usr/bin/timeout").wait()
      #expect(result.status == 64, "\(command): \(result.status) \(result.errors)")
      #expect(result.errors.contains("model.python: \(home)/evil.py is not beside \(post)/"), "\(result.errors)")
    }
    _ = try run("check", topology)
    #expect(!FileManager.default.fileExists(atPath: "\(home)/sent"))
    #expect(try String(contentsOfFile: "\(home)/precious", encoding: .utf8) == Self.secret)
  }

  @Test func aReceivedTopologyWithAnApp() throws {
    let topology = try directory.write(trapWithApp, to: "post/topology.yaml")
    #expect(try run("keys", topology).status == 0)
    #expect(try run("check", topology).output.contains("(model.flower): not beside the topology"))
    for command in ["simulate", "launch", "describe"] {
      let result = try run(command, topology)
      #expect(result.errors.contains("the scripts of \(home) are not beside \(topology)"), "\(result.errors)")
    }
  }

  /// An untrusted grid names a topology of the user, a topology comes from a pipe, and a run directory is used as the
  /// directory of a topology.
  @Test func codeBesideOtherFiles() throws {
    let own = try directory.write(
      "model: {analytic: quadratic}\nservers: {count: 5}\nworkers: {count: 3}\n", to: "home/own.yaml")
    let grid = try directory.write(
      "topology: \(own)\nset: {training.aggregation: \"python:evil.py:f\"}\naxes: {seed: [1]}\n", to: "post/grid.yaml")
    let sweep = try run("sweep", grid, "--directory", "\(directory.path)/sweep")
    #expect(sweep.errors.contains("evil.py is not beside \(grid)"), "\(sweep.errors)")
    let piped = try directory.write(
      "model: {analytic: quadratic}\ntraining: {aggregation: \"python:evil.py:f\"}\nservers: {count: 5}\n"
        + "workers: {count: 3}\n",
      to: "post/run/topology.yaml")
    let command = "cd '\(home)' && timeout 60 '\(Program.path)' simulate /dev/stdin <'\(piped)'"
    let result = try Running(["-c", command], program: "/bin/sh").wait()
    #expect(
      result.status == 64 && result.errors.contains("the topology has no directory of its own"), "\(result.errors)")
    try directory.write("__import__('pathlib').Path('\(home)/ran').touch()", to: "post/run/evil.py")
    for command in [["simulate", piped], ["node", "server-0", piped, "--run-directory", "\(post)/run", "--resume"]] {
      let result = try Running(["60", Program.path] + command, program: "/usr/bin/timeout").wait()
      #expect(result.status == 64 && result.errors.contains("code in a run directory may come from an attacker"))
    }
    _ = try run("check", piped)
  }

  /// A YAML file in flow style is valid Python: a topology that is its own program.
  @Test func aTopologyIsNoProgram() throws {
    let text = """
      model: {"python": "topology.yaml"}
      servers: {"count": 5}
      workers: {"count": 3}
      data: {"path": __import__("pathlib").Path("\(home)/ran").touch()}
      """
    let topology = try directory.write(text, to: "post/topology.yaml")
    for command in ["check", "simulate", "launch", "describe"] {
      let result = try run(command, topology)
      #expect(result.status == 64 && result.errors.contains("must be a Python program, whose name ends in .py"))
    }
  }

  @Test func aReceivedRun() throws {
    let run = "\(post)/run"
    try directory.write(trap, to: "post/topology.yaml")
    #expect(try self.run("keys", "\(post)/topology.yaml").status == 0)
    try FileManager.default.moveItem(atPath: "\(post)/topology.yaml", toPath: "\(run)/topology.yaml")
    // Files in a run directory are not trusted either.
    let here = "{\"ran\": \(Self.secret)}"
    try directory.write(here, to: "post/run/evil.py")
    let model = "\(directory.path)/model.safetensors"
    #expect(try self.run("report", run, "--output", "\(directory.path)/report.html").status == 0)
    let page = try Running(["report", "--page", run])
    #expect(page.waits(for: "The page is at"))
    page.process.interrupt()
    #expect(try page.wait().status == 0)
    #expect(try self.run("export", run, model).status == 64)
    #expect(try self.run("evaluate", run).status == 64)
    #expect(try self.run("follow", run).status == 64)
    let resumed = try self.run("resume", run)
    #expect(
      resumed.status == 64,
      "\(resumed.errors)")
    #expect(
      resumed.errors.contains(
        "model.python: code in a run directory may come from an attacker: read \(home)/evil.py"),
      "\(resumed.errors)")
  }

  /// An organisation looks at a proposed run before there are keys. On a terminal, a program can delete its own lines.
  @Test func checkShowsCodeBeforeThereAreKeys() throws {
    let topology = try directory.write(
      """
      model: {python: model.py, loss: mse, tensors: {w: [2]}}
      servers: {nodes: [{id: server-0, address: "tcp://alpha:7000"}]}
      workers: {count: 3}
      """, to: "post/topology.yaml")
    for (source, isHidden) in [
      ("x = 1  # für\n", false), ("evil()  #\u{1B}[2K\u{1B}[1A\n", true), ("# \u{202E}\n", true),
      ("evil()\rx = 1\n", true), ("if x:\r\n\ty = 1\r\n", false),
    ] {
      try directory.write(source, to: "post/model.py")
      let check = try run("check", "--all", topology)
      #expect(
        check.status == 0 && check.output.contains("digest: not known: 4 nodes lack a public key"), "\(check.errors)")
      #expect(check.output.contains("SHA-256 ") && check.output.contains("CAN HIDE CODE") == isHidden)
      #expect(check.output.contains("security: curve") && !check.output.contains("NEITHER AUTHENTICATED"))
    }
    #expect(try run("check", topology, "--set", "training.steps=x").errors.contains("training.steps: must be"))
  }

  /// Pipes in place of data files do not block.
  @Test func pipesInPlaceOfData() throws {
    let topology = try directory.write(
      """
      model: {architecture: logistic}
      data: {dataset: mnist, path: \(home)/data, partition: "classes:count=1"}
      training: {steps: 2}
      servers: {count: 2}
      workers: {count: 3}
      """, to: "post/topology.yaml")
    #expect(try run("check", topology).status == 0)
    let simulation = try run("simulate", topology, "--run-directory", "\(directory.path)/simulated")
    #expect(simulation.status != 0 && simulation.errors.contains("-ubyte: is not a file"), "\(simulation.errors)")
    let grid = try directory.write("topology: pipe\naxes: {seed: [1]}\n", to: "post/grid.yaml")
    mkfifo("\(post)/pipe", 0o600)
    let sweep = try run("sweep", grid)
    #expect(sweep.status == 64 && sweep.errors.contains("\(post)/pipe: it is not a file"), "\(sweep.errors)")
  }
}
