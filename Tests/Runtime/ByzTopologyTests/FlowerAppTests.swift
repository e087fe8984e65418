import ByzPrograms
import ByzProtocol
import ByzSchema
import ByzTopology
import Foundation
import TestSupport
import Testing

/// Topologies that name a Flower app. Tests/Integration/integrations runs such apps.
@Suite struct FlowerAppTests {
  private let directory = TemporaryDirectory()
  private var path: String { "\(directory.path)/own/run.yaml" }

  private func read(_ assignments: String...) throws -> Topology {
    let text = """
      model: {flower: app, run_config: {rate: 1e-2, name: "3", local: {epochs: 2}}}
      servers: {count: 1}
      workers: {nodes: [{id: worker-0}, {id: worker-1, node_config: {shuffles: True, path: a b}}]}
      """
    return try Topology(yaml: text, file: path, overriding: assignments)
  }

  @Test func settingsBecomeArgumentsWithTheirTypes() throws {
    let arguments = try read().programOptions(of: .worker(1)).arguments
    #expect(
      arguments == [
        "--run-config", #"rate=0.01 name="3" local.epochs=2"#, "--node-config", #"shuffles=true path="a b""#,
      ])
  }

  @Test(arguments: [
    ("{id: worker-0}", "records", true), ("{id: worker-0, data: ward}", "records", false),
    ("{id: worker-0, host: alpha}", "records", false), ("{id: worker-0, site: alpha}", "records", false),
    ("{id: worker-0, host: alpha}", "app", true), ("{id: worker-0, node_config: {file: a.csv}}", "app", false),
  ]) func onlyAWorkerWithoutDataOfItsOwnGetsThePartitionKeys(worker: String, data: String, getsKeys: Bool) throws {
    let topology = try read("workers={nodes: [\(worker)]}", "data.path=\(data)", "security=none")
    #expect(topology.getsPartitionKeys(.worker(0)) == getsKeys)
  }

  @Test func itIsReadAsItWasWritten() throws {
    let topology = try read()
    #expect(try Topology(yaml: topology.yaml, file: path) == topology)
  }

  @Test func theTermsCoverTheCommandsOfScripts() throws {
    let model = #"model={flower: app, server: -m parts.server, client: "client.py --name 'site {index}'"}"#
    let topology = try read("model=null", model)
    #expect(topology.code()[0].source.mainNames == ["parts/server.py", "client.py"])
    #expect(try Topology(yaml: topology.yaml, file: path) == topology)
    #expect(try read("model=null", model, "model.client=client.py --name all").termLines != topology.termLines)
  }

  @Test(arguments: [
    ("app", "client.py", true), (".", "app/client.py", true), ("app", "deeper/client.py", false),
    ("..", "own/client.py", false),
  ]) func scriptsNeedTheSameConsentAsOtherFiles(app: String, script: String, mayRun: Bool) throws {
    for name in ["own", "own/app", "own/app/deeper"] { try directory.write("", to: "\(name)/client.py") }
    let topology = try read("model=null", "model={flower: \(app), server: \(script)}")
    #expect(((try? CodeConsent(beside: path).permit(topology, from: path)) != nil) == mayRun)
  }

  @Test func anOptionDoesNotPermitTheRunDirectoryAsAnApp() throws {
    let consent = CodeConsent(beside: path, isInRun: true).adding(optionsOf: path, assignments: ["model.flower=."])
    let topology = try read("model.flower=.")
    #expect(throws: TopologyError.self) { try consent.permit(topology, from: path) }
  }

  @Test func everyRoundIsRecordedUnlessTheTopologySaysOtherwise() throws {
    let topology = try read("training.gather_every=4").with { $0.setSteps(20) }
    #expect(topology.training.evaluateEvery == 1)
    #expect(topology.settings.checkpointEvery == 1)
    #expect(topology.training.gatherEvery == 4)
  }

  @Test(arguments: [
    ("model.python=a.py", "give either python or flower, not both"),
    ("model={python: a.py}", "node_config: applies only to a model with 'flower'"),
    ("model.processes=2", "applies only to a model with 'python'"),
    ("model.run_config.rate=[1]", "must be a string, not a list"),
    ("model.roles={a b: trained}", "without spaces"),
    ("model.flower=app/server.py", "name its scripts in model.server"),
    ("model.client=client.py", "also needs model.server"),
    ("model.server=server.py", "scripts have none"),
    ("model.server=../server.py", "must be a script in the app's directory"),
    ("model.server=/server.py", "must be a script in the app's directory"),
    ("model.server=python server.py", "must be a script in the app's directory"),
    ("training.local_steps=2", "a step is one round"),
    ("data.partition=own", "divides its data itself"),
  ]) func wrongFieldsAreExplained(assignment: String, message: String) {
    let error = #expect(throws: TopologyError.self) { try read(assignment) }
    #expect(error?.problems.joined().contains(message) == true, "\(error?.problems ?? [])")
  }

  @Test(arguments: [
    (".", true), ("app", true), ("app/deeper", false), ("../foreign", false), ("linked", false), ("disguised", false),
    ("received", false),
  ]) func onlyAnAppInTheTopologysDirectoryRunsWithoutBeingNamed(app: String, mayRun: Bool) throws {
    for name in ["own", "own/app", "own/app/deeper", "own/received", "foreign"] {
      try directory.write("", to: "\(name)/pyproject.toml")
    }
    try directory.write("", to: "own/received/nodes/log.txt")
    try directory.write("", to: "own/disguised/README")
    let links = ["own/linked": "../foreign", "own/disguised/pyproject.toml": "../../foreign/pyproject.toml"]
    for (link, target) in links {
      try FileManager.default.createSymbolicLink(atPath: "\(directory.path)/\(link)", withDestinationPath: target)
    }
    let permitted = try? CodeConsent(beside: path).permit(read("model.flower=\(app)"), from: path)
    #expect((permitted != nil) == mayRun)
  }
}
