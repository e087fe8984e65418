import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// What can be tested without a cluster. Tests/Integration/kubernetes/run has one.
@Suite struct ManifestsTests {
  private let directory = TemporaryDirectory()
  private let topology: String

  init() throws {
    try directory.write("import os, helper\n\nraise SystemExit('this must not run')\n", to: "code/program.py")
    try directory.write("NAME = 'Zürich'\n", to: "code/helper.py")
    try directory.write("UNUSED = 1\n", to: "unused.py")
    topology = try directory.write(
      """
      name: Joint_Run
      model: {python: code/program.py, tensors: {w: [1000000]}}
      data: {path: /srv/data}
      protocol: paper
      security: none
      servers:
        byzantine: 0
        nodes:
          - {id: server-0, site: alpha, address: "tcp://192.0.2.1:7000"}
          - {id: server-1, site: beta, address: "tcp://byzsgd-joint-run-server-1.beta:7001"}
      workers: {byzantine: 0, nodes: [{id: worker-0, site: alpha}, {id: worker-1, site: beta}]}
      """, to: "topology.yaml")
  }

  private func manifests(_ options: [String]) throws -> Program.Result {
    try Running(["manifests", topology, "--image", "registry.example/byzsgd:1", "--no-sandbox"] + options).wait()
  }

  @Test func theyAreThoseOfTheSnapshot() throws {
    let result = try manifests([
      "--site", "alpha", "--data-claim", "test", "--data-claim", "worker-0=own", "--gpus", "1",
    ])
    try #require(result.status == 0, "\(result.errors)")
    let path = "Tests/Integration/kubernetes/manifests.yaml"
    if getenv("BYZSGD_UPDATE_SNAPSHOTS") != nil {
      try result.output.write(toFile: "\(Repository.root)/\(path)", atomically: true, encoding: .utf8)
    }
    #expect(try result.output == Repository.text(of: path))
  }

  @Test func claimsAreApartFromAllElse() throws {
    #expect(try !manifests(["--data", "/d"]).output.contains("kind: PersistentVolumeClaim"))
    let lines = try manifests(["--data", "/d", "--claims"]).output.split(separator: "\n")
    #expect(lines.filter { $0.hasPrefix("kind: ") } == Array(repeating: "kind: PersistentVolumeClaim", count: 4))
  }

  @Test(arguments: [
    (".beta", "ClusterIP"), (".beta.svc.cluster.local", "ClusterIP"), (".beta.example.org", "LoadBalancer"),
  ]) func onlyANameInTheClusterGetsAClusterIP(domain: String, type: String) throws {
    let address = "servers.nodes.1.address=tcp://byzsgd-joint-run-server-1\(domain):7001"
    #expect(try manifests(["--site", "beta", "--data", "/d", "--set", address]).output.contains("type: \(type)"))
  }

  @Test func chosenResourcesAreRequested() throws {
    let output = try manifests(["--data", "/d", "--cpus", "8", "--memory", "2Gi"]).output
    #expect(output.contains(#/requests: \{cpu: 8, memory: "2Gi"\}\s+limits: \{cpu: 8, memory: "2Gi"\}/#))
  }

  /// Vectors of this size are always in memory.
  @Test func memoryCoversWhatHostilePeersCanSend() throws {
    let path = "\(directory.path)/small.yaml"
    func serverRequest(byzantine: Int) throws -> Int {
      try directory.write(
        """
        model: {analytic: quadratic, dimension: 250000}
        training: {aggregation: median}
        security: none
        servers: {byzantine: 0, nodes: [{id: server-0, address: "tcp://192.0.2.1:7000"}]}
        workers: {count: 10, byzantine: \(byzantine)}
        """, to: "small.yaml")
      let result = try Program.run("manifests", path, "--image", "byzsgd")
      let mebibytes = result.output.firstMatch(of: #/memory: "(\d+)Mi/#).flatMap { Int($0.1) }
      return try #require(mebibytes, "\(result.errors)")
    }
    #expect(try serverRequest(byzantine: 0) < serverRequest(byzantine: 3))
  }

  @Test(arguments: [
    (["--site", "gamma"], "no node has the site or host 'gamma'; there are: alpha, beta"),
    ([], "server-0 reads its data from /srv/data, which a pod does not have; pass --data-claim"),
    (["--data-claim", "a", "--data-claim", "b"], "--data-claim 'b': a node can have only one claim"),
    (["--data", "/d", "--memory", "100Mi"], "--memory 100Mi: worker-0 needs at least"),
    (["--data", "/d", "--memory", "1Gi", "--set", "model.tensors.w=[82000000]"], "--memory 1Gi: worker-0 needs"),
    (["--data-claim", "a b"], "--data-claim 'a b': must be like my-data"),
    (["--site", "beta", "--data", "/d", "--data-claim", "worker-0=a"], "worker-0 is not among the nodes"),
    (["--set", "servers.nodes.0.address=tcp://alpha:9300"], "server-0 has the port 9300, at which pods serve metrics"),
    (["--site", "alpha", "--set", "faults.worker-0=reversed"], "your nodes would attack or fail: worker-0"),
    (["--site", "alpha", "--set", "servers.nodes.0.data=/srv/Datasets/mnist"], "reads its data from /srv/Datasets"),
  ]) func wrongInputIsExplained(options: [String], message: String) throws {
    let result = try manifests(options)
    #expect(result.status == 64 && result.output.isEmpty && result.errors.contains(message), "\(result.errors)")
  }

  @Test(arguments: [
    (".env", 1, "it is hidden"), ("table.csv", 200_000, "put large modules into the image"),
    ("patients.csv", 1, "would be sent with the program: patients.csv"),
  ])
  func filesThatCannotGoAlongAreRefused(name: String, bytes: Int, message: String) throws {
    try directory.write(String(repeating: "0", count: bytes), to: "code/\(name)")
    let result = try manifests(["--data", "/d", "--set", "launch.files=[table.csv]"])
    #expect(result.status == 64)
    #expect(result.errors.contains(message), "\(result.errors)")
  }

  @Test func aRuleBesideTheTopologyStaysThere() throws {
    try directory.write("import unused\n", to: "rule.py")
    let result = try manifests(["--data", "/d", "--set", "training.aggregation=python:rule.py:middle"])
    let note = "the ConfigMap has program/helper.py, program/program.py, rule.py, topology.yaml\n"
    #expect(result.errors.contains(note), "\(result.errors)")
    #expect(result.output.contains("/etc/byzsgd/rule.py:middle"))
  }

  @Test func aFlowerAppKeepsItsDirectories() throws {
    let components = "[tool.flwr.app.components]\nserverapp = 'parts.both:server'\nclientapp = 'parts.both:client'\n"
    try directory.write(components, to: "app/pyproject.toml")
    try directory.write("from . import task\n", to: "app/parts/both.py")
    try directory.write("RATE = 1\n", to: "app/parts/task.py")
    let result = try manifests(["--set", "model={flower: app, tensors: {w: [1]}}", "--set", "data=null"])
    #expect(
      result.errors.contains("has program/parts/both.py, program/parts/task.py, program/pyproject.toml"),
      "\(result.errors)")
    #expect(result.output.contains("model: {flower: /etc/byzsgd/program,"))
  }

  @Test func aPodCanSendOnlyTheFilesOfItsNode() throws {
    let kubectl = try directory.write(
      """
      #!/bin/sh
      case "$1 $2" in
        'get pvc') echo worker-0 worker-1 ;;
        'get pods') echo pod/hostile ;;
        *) cd "$(mktemp -d "$HOME/pod-XXXX")" && echo text >log.txt && ln -s "$HOME" link
           ln -s /etc/passwd exit-status
          echo forged >stolen && tar -c . ./link/unused.py --transform='s,stolen,../server-0/log.txt,' ;;
      esac
      """, to: "kubectl")
    chmod(kubectl, 0o700)
    let run = "\(directory.path)/run"
    let variables = ["HOME=\(directory.path)", "PATH=\(directory.path):/usr/bin:/bin"]
    let command = variables + [Program.path, "collect", "--kubernetes", topology, "--run-directory", run]
    let result = try Running(command, program: "/usr/bin/env").wait()
    try #require(result.status == 0, "\(result.errors)")
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(run)/nodes").sorted() == ["worker-0", "worker-1"])
    #expect(
      try FileManager.default.contentsOfDirectory(atPath: "\(run)/nodes/worker-1").sorted() == [
        "exit-status", "log.txt",
      ])
    let texts = try ["exit-status", "log.txt"].map {
      try String(contentsOfFile: "\(run)/nodes/worker-1/\($0)", encoding: .utf8)
    }
    #expect(texts == ["", "text\n"])
  }

  /// Status 64 would fail the Job for good.
  @Test func aPodWithoutItsSecretSaysHowToCreateIt() throws {
    let path = "\(directory.path)/services.yaml"
    let options = ["--kubernetes", "--servers", "1", "--workers", "1", "--data", "\(Repository.root)/Datasets/mnist"]
    try #require(try Running(["init", "--output", path] + options).wait().status == 0)
    try #require(try Program.run("keys", path).status == 0)
    let printed = try Program.run("manifests", path, "--image", "byzsgd")
    #expect(printed.errors.contains("create secret generic byzsgd-mnist-keys") && printed.output.contains("ClusterIP"))
    let node = ["BYZSGD_SECRET=mine", Program.path, "node", "worker-0", path, "--keys", "\(directory.path)/none"]
    let result = try Running(node, program: "/usr/bin/env").wait()
    #expect(result.status == 75 && result.errors.contains("kubectl create secret generic mine"), "\(result.errors)")
  }
}
