import ByzPrograms
import ByzModels
import ByzProtocol
import ByzSchema
import ByzTopology
import Testing

/// The arguments and the processes of a Python program.
@Suite struct ProgramOptionsTests {
  private func read(_ assignments: String...) throws -> Topology {
    try Topology(
      yaml: """
        model: {python: /elsewhere/train.py, optimizer: own, loop: own, loss: loss, tensors: {w: [2]}}
        training: {steps: 10}
        servers: {count: 1}
        workers: {nodes: [{id: worker-0}, {id: worker-1}]}
        """, file: "/topologies/t.yaml", overriding: assignments)
  }

  @Test func argumentsAreWrittenAndNotAgreedOn() throws {
    let topology = try read(
      "model.arguments=[--lr, 1e-3, '']", "workers.nodes.1.arguments=[--site, 'a b']", "model.last_arguments=[-v]",
      "workers.nodes.1.processes=4")
    #expect(topology.programOptions(of: .worker(1)).arguments == ["--lr", "1e-3", "", "--site", "a b", "-v"])
    #expect(topology.programOptions(of: .server(0)).arguments == ["--lr", "1e-3", "", "-v"])
    #expect(try Topology(yaml: topology.yaml, file: "/other/t.yaml") == topology)
    #expect(try topology.digest == read().digest && topology != read())
    #expect(topology.onOneHost.programOptions(of: .worker(1)) == topology.programOptions(of: .worker(1)))
  }

  @Test func processes() throws {
    func counts(_ topology: Topology) -> [Int?] {
      [nil, .server(0), .worker(0), .worker(1)].map { topology.programOptions(of: $0).processes }
    }
    #expect(try counts(read()) == [nil, nil, nil, nil])
    #expect(try counts(read("workers.nodes.1.processes=4")) == [1, 1, 1, 4])
    #expect(try counts(read("workers.nodes.1.processes=4", "model.processes=2")) == [1, 1, 2, 4])
  }

  @Test(arguments: [
    (["training.steps=null"], "training.steps: missing; a program that calls byzsgd.join"),
    (["model.loop=null", "model.processes=2"], "model.processes: only a program that calls byzsgd.join"),
    (["model.processes=0"], "must be an integer from 1"),
    (["model.arguments=--fast"], "must be a list"),
    ([#"model.arguments=["a\0b"]"#], "NUL"),
    (
      ["model={analytic: quadratic}", "workers={byzantine: 0, nodes: [{id: worker-0, arguments: [a]}]}"],
      "applies only to a model with 'python'"
    ),
  ]) func errors(assignments: [String], message: String) throws {
    let text = try read().yaml.replacing(#/data: .*\n/#, with: "")
    let error = #expect(throws: TopologyError.self) {
      let topology = try Topology(yaml: text, file: "/t.yaml", overriding: assignments)
      _ = try topology.described(by: topology.model)
    }
    #expect(error?.problems.first?.contains(message) == true, "\(String(describing: error))")
  }

  @Test func theRequestForConsentShowsArguments() throws {
    let topology = try read(#"workers.nodes.1.arguments=[--output, "x\e[2J"]"#)
    let error = #expect(throws: TopologyError.self) {
      try CodeConsent(beside: "/topologies/t.yaml").permit(topology, for: [.worker(1)], from: "t.yaml")
    }
    let line = try #require(error?.problems.last)
    #expect(line.hasPrefix("t.yaml: the program of worker-1 gets the arguments --output ") && !line.contains("\u{1B}"))
  }
}
