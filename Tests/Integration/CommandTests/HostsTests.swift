import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs on hosts behind a script in place of ssh. scripts/test hosts uses a real one.
@Suite(.slow, .serialized) struct HostsTests {
  private let short = "training.steps=40"

  /// Meanwhile, each node serves its metrics.
  @Test func interruptedNodesSaveTheirState() throws {
    let hosts = try Hosts()
    let metrics = try freeMetricsPort()
    let run = try hosts.launch("--set", "training.steps=100000", "--metrics", "\(metrics)")
    #expect(run.waitsForSteps())
    let processes = try hosts.processes()
    for port in [metrics, metrics + 1, metrics + 102] { #expect(TCPConnection(to: port) != nil, "\(port)") }
    run.process.interrupt()
    let result = try run.wait()
    #expect(result.status == 130, "\(result.errors)")
    let summary = try hosts.files.summary()
    #expect(summary.outcome == .interrupted && summary.steps > 0 && summary.lost.isEmpty)
    #expect(!processes.contains(where: isRunning))
  }

  @Test func missingDataAndUsedPortsAreNamedBeforeTheStart() throws {
    let hosts = try Hosts()
    let port = try freePorts(1)[0]
    let listener = try #require(listen(at: "127.0.0.1", port: port))
    defer { close(listener) }
    let result = try hosts.launch(
      "--set", "servers.nodes.1.address=tcp://127.0.0.1:\(port)", "--set", "model={architecture: mlp}", "--set",
      "data={dataset: mnist, path: \(Repository.root)/Datasets/mnist}", "--set", "workers.nodes.2.data=/absent"
    ).wait()
    #expect(result.status == 64, "\(result.errors)")
    for row in ["alpha  ready\n", "beta   port \(port) is in use", "gamma  data.path: there is no directory /absent"] {
      #expect(result.errors.contains("\n  \(row)"), "\(result.errors)")
    }
  }

  @Test func anUnreachableHostIsALoss() throws {
    let hosts = try Hosts()
    let result = try hosts.launch(
      "--set", "servers.nodes.4.host=unreachable", "--set", "workers.nodes.6.host=unreachable", "--set", short
    ).wait()
    #expect(result.status == 0, "\(result.errors)")
    #expect(try hosts.files.summary().lost == ["server-4", "worker-6"])
    #expect(
      result.errors.contains("lost the host unreachable: '\(hosts.ssh)' -T -a -x -o ")
        && result.errors.contains("\n    ssh: connect to host unreachable port 22: No route to host"),
      "\(result.errors)")
  }

  @Test func moreUnreachableHostsThanDeclaredEndIt() throws {
    let hosts = try Hosts()
    let result = try hosts.launch(
      "--set", "servers.nodes.4.host=unreachable", "--set", "servers.nodes.3.host=unreachable"
    ).wait()
    #expect(result.status == 1)
    #expect(try hosts.files.summary().reasons.first?.hasPrefix("lost server-3, server-4: a step needs 4 of") == true)
    // Also hosts that had not started their nodes let the run be removed.
    let script = try String(contentsOfFile: hosts.ssh, encoding: .utf8)
    try Data(script.replacing("unreachable)", with: "none)").utf8).write(to: URL(filePath: hosts.ssh))
    let removed = try hosts.follow("--remove").wait()
    #expect(removed.errors.contains("removed the run from its hosts"), "\(removed.errors)")
  }

  /// Each host runs a program of its own, here one that needs no more than NumPy.
  @Test func aModelInPython() throws {
    let hosts = try Hosts()
    let program = try hosts.directory.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"w": np.ones(5)}):
          if task.gradient: task.gradient["w"][...] = task.parameters["w"] + task.random.normal(size=5) / 10
          task.answer(loss=(task.parameters["w"] ** 2).sum())
      """, to: "program.py")
    // The others wait at the end for a node whose Python starts late.
    let result = try hosts.launch(
      "--set", "model={python: \(program)}", "--set", "training.steps=60", "--set", "faults={}", "--set",
      "quorum.linger_ms=60000", "--no-sandbox"
    ).wait()
    try #require(result.status == 0, "\(result.errors)")
    let summary = try hosts.files.summary()
    #expect(summary.lost.isEmpty && summary.loss ?? 1 < 0.1, "\(result.errors)")
  }

  /// The stand-in for ssh passes all variables on, as srun does.
  @Test func hostsDoNotGetTheSwitchForReproducibleRuns() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let launch = try Running(
      ["BYZSGD_REPRODUCIBLE=1", Program.path] + hosts.launchArguments + ["--set", "training.steps=1000000"],
      program: "/usr/bin/env")
    try #require(launch.waitsForSteps())
    for process in try hosts.processes() {
      let environment = try #require(FileManager.default.contents(atPath: "/proc/\(process)/environ"))
      #expect(!String(decoding: environment, as: UTF8.self).contains("BYZSGD_REPRODUCIBLE"))
    }
    launch.process.interrupt()
    #expect(try launch.wait().errors.contains("BYZSGD_REPRODUCIBLE is not passed to hosts"))
  }

  /// The other hosts continue.
  @Test(arguments: [
    (#"exec cat /dev/urandom"#, "it sent too much text before '\(Hosts.greeting)'"),
    (#"exec yes chatter"#, "it sent too much text before '\(Hosts.greeting)'"),
    (#"printf '\n\#(Hosts.greeting)\n'; exec yes"#, "it sent a frame that is too long"),
    (
      #"""
      printf '\n\#(Hosts.greeting)\n\107\0\0\0\3\0\0\0'; printf '%s' '{"piece":{"node":"server-0","file":"log.txt",\#
      "offset":0}}'
      printf '              abc\n'; exec cat
      """#, "it sent a file of node 'server-0', which does not run there"
    ),
    (#"exit 0"#, "exited with status 0"),
  ]) func aHostThatViolatesTheProtocolIsDisconnected(script: String, message: String) throws {
    let hosts = try Hosts(hostile: script)
    let result = try hosts.launch("--set", short).wait()
    #expect(result.status == 0 && result.errors.contains("lost the host gamma: "), "\(result.errors)")
    #expect(result.errors.contains(message) && !result.errors.contains("\u{1B}"), "\(result.errors)")
    #expect(try hosts.files.summary().lost == ["server-2", "worker-2", "worker-5"])
    #expect(!hosts.files.log(of: "server-0").contains("abc"))
  }

  @Test func aHostThatRefusesPreventsTheLaunch() throws {
    let hosts = try Hosts(
      hostile: #"""
        printf '\n\#(Hosts.greeting)\n\107\0\0\0\0\0\0\0'; printf '%s' '{"refused":{"_0":"\u001b[31mred\u0007"}}'
        printf '                               \n'; exec cat
        """#)
    let result = try hosts.launch("--set", short).wait()
    #expect(result.status == 64 && result.errors.contains("gamma  \u{FFFD}[31mred\u{FFFD}"), "\(result.errors)")
  }

  /// The others have completed the run, and no more nodes are lost than may be Byzantine. worker-5 has a fault, so
  /// the launcher does not wait for it.
  @Test func aHostThatStaysSilentIsALoss() throws {
    let report = #"{"problems":[],"busyPorts":[],"isComplete":true}"#
    let status = #"{"status":{"_0":{"phase":"running","isSent":true,"hasRestarted":false,"preflight":\#(report)}}}"#
    let hosts = try Hosts(hostile: "\(Hosts.saying(status)); exec sleep 100")
    let result = try hosts.launch("--set", short).wait()
    #expect(result.status == 0, "\(result.errors)")
    #expect(result.errors.contains("worker-2 counts as lost: others completed the run "), "\(result.errors)")
    #expect(try hosts.files.summary().lost == ["server-2", "worker-2"])
  }

  @Test func theLogOfAHostIsLimited() throws {
    let hosts = try Hosts(hostile: "yes flood | head -c 3000000 >&2; exit 3")
    let result = try hosts.launch("--set", short).wait()
    #expect(result.status == 0 && result.errors.contains("exited with status 3\n    flood\n"), "\(result.errors)")
    let log = FileManager.default.contents(atPath: "\(hosts.files.path)/hosts/gamma.log")
    #expect(log?.count ?? .max <= 1 << 20)
  }

  @Test func nodesWithoutAHostAreNamed() throws {
    let result = try Program.run("launch", "\(Repository.root)/topologies/quadratic.yaml", "--over", "ssh")
    #expect(
      result.status == 64 && result.errors.contains("no host is given for server-0, server-1"), "\(result.errors)")
  }

  /// Otherwise the nodes would wait for each other forever.
  @Test func aTopologyForOtherHostsNeedsAShell() throws {
    let hosts = try Hosts()
    let result = try Program.run(
      "launch", hosts.topology, "--set", "security=none", "--set", "servers.nodes.1.address=tcp://192.0.2.1:7000",
      "--run-directory", hosts.files.path)
    #expect(
      result.status == 64 && result.errors.contains("server-1: the address belongs to another host")
        && result.errors.contains("--over ssh if all hosts are yours"), "\(result.errors)")
  }

  @Test(arguments: [
    (["--detach"], "--detach is only for runs over ssh"),
    (["--over", "slurm", "--keys", "x"], "--keys cannot be combined with --over slurm"),
    (["--over", "ssh", "--hosts", "3"], "--hosts is only for runs over slurm"),
    (["--over", "ssh", "--detach", "--json"], "--json cannot be combined with --detach"),
    (["--over", "ssh", "--detach", "--page"], "pass them to byzsgd follow"),
    (["--over", "ssh", "--detach", "--tensorboard", "x"], "pass them to byzsgd follow"),
    (["--over", "slurm", "--detach"], "submit the output of --script with sbatch"),
    (["--program", "x"], "--program is only for runs over"),
  ]) func optionsThatCannotBeCombined(options: [String], message: String) throws {
    let result = try Running(["launch", "topology.yaml"] + options).wait()
    #expect(result.status == 64 && result.errors.contains(message), "\(result.errors)")
  }
}
