import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs in an allocation, with scripts in place of the programs of Slurm. scripts/test hosts uses real ones.
@Suite(.slow) struct SlurmTests {
  private let directory = TemporaryDirectory()
  /// Addresses of this host that are not in use.
  private let network = "127.\(Int.random(in: 1...254)).\(Int.random(in: 0...255))"
  private let quadratic = "\(Repository.root)/topologies/quadratic.yaml"

  init() throws {
    try addProgram(
      "scontrol",
      """
      case "$2 $3" in
      "hostnames n[1-3]") echo n1; echo n2; echo n3 ;;
      "node n"*) printf 'NodeName=%s Arch=x86_64\\n   NodeAddr=\(network).%s NodeHostName=%s\\n' "$3" "${3#n}" "$3" ;;
      *) echo "stranger: $*" >&2; exit 1 ;;
      esac
      """)
    try addProgram(
      "srun",
      """
      echo "$*" >>'\(directory.path)/srun.txt'
      [ -z "$SLURM_GPUS" ] || { echo 'this host has fewer GPUs than the job' >&2; exit 1; }
      while case "$1" in --*) true ;; *) false ;; esac; do
        case "$1" in --nodelist=*) HOME='\(directory.path)/'"${1#--nodelist=}"; export HOME; mkdir -p "$HOME" ;; esac
        shift
      done
      exec "$@"
      """)
    try addProgram("salloc", #"printf '%s\n' "$@""#)
  }

  private func addProgram(_ name: String, _ script: String) throws {
    chmod(try directory.write("#!/bin/sh\n\(script)\n", to: name), 0o700)
  }

  private func launch(inAllocation: Bool, _ options: String...) throws -> Program.Result {
    try run(inAllocation: inAllocation, ["launch", quadratic, "--over", "slurm"] + options)
  }

  private func run(inAllocation: Bool, _ arguments: [String]) throws -> Program.Result {
    try start(arguments, job: inAllocation ? 7 : nil).wait()
  }

  private func start(_ arguments: [String], job: Int?, restarts: Int = 0) throws -> Running {
    let path = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"
    let variables = job.map {
      ["SLURM_JOB_ID=\($0)", "SLURM_JOB_NODELIST=n[1-3]", "SLURM_RESTART_COUNT=\(restarts)", "SLURM_GPUS=6"]
    }
    return try Running(
      ["-C", directory.path, "-u", "SLURM_JOB_ID", "PATH=\(directory.path):\(path)"] + (variables ?? []) + [
        Program.path
      ]
        + arguments,
      program: "/usr/bin/env")
  }

  /// Another program has a port of the third job.
  @Test func jobsOnTheSameHostsUseDifferentPorts() throws {
    let listener = try #require(listen(at: "\(network).1", port: 10_000 + 16 * 12))
    defer { close(listener) }
    let small = ["servers={count: 1, byzantine: 0}", "workers={count: 1, byzantine: 0}", "faults={}"]
      .flatMap { ["--set", $0] }
    let command =
      ["launch", quadratic, "--over", "slurm", "--hosts", "1", "--srun", "--gres=gpu:1 '--comment=a b'"] + small
    let first = try start(command + ["--set", "training.steps=100000000", "--set", "model.dimension=1000000"], job: 10)
    #expect(first.waitsForSteps())
    for job in [11, 12] {
      let result = try start(command, job: job).wait()
      #expect(result.status == 0 && result.output.contains("run directory: runs/quadratic-job-\(job)-"), "\(result)")
    }
    let fixed = try start(command + ["--port", "\(10_000 + 16 * 10)"], job: 13).wait()
    #expect(fixed.status == 64 && fixed.errors.contains("n1    port 10160 is in use"), "\(fixed)")
    first.process.interrupt()
    #expect(try first.wait().status == 130)
    #expect(
      try String(contentsOfFile: "\(directory.path)/srun.txt", encoding: .utf8).contains(
        "n1 --gres=gpu:1 --comment=a b /")
    )
  }

  /// Slurm ends a job with SIGTERM, and runs the same command again.
  @Test func aRequeuedJobResumes() throws {
    let command = [
      "launch", quadratic, "--over", "slurm", "--set", "training.steps=1000000", "--set", "model.dimension=100000",
    ]
    for restarts in 0...1 {
      let job = try start(command, job: 20, restarts: restarts)
      #expect(job.waitsForSteps())
      job.process.terminate()
      let result = try job.wait()
      #expect(result.status == 130 && result.errors.contains("the job was requeued") == (restarts > 0), "\(result)")
      let runs = try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/runs")
      let files = RunFiles(path: "\(directory.path)/runs/\(runs[0])")
      #expect(runs.count == 1 && files.hasResumedServer == (restarts > 0))
    }
  }

  /// With `PrivateData=nodes`, only operators can look at a node.
  @Test func aHostWithoutAKnownAddressIsReachedByName() throws {
    try addProgram("scontrol", #"[ "$2" = hostnames ] && echo localhost"#)
    let result = try launch(
      inAllocation: true, "--port", "\(freePorts(1)[0])", "--set", "servers={count: 1, byzantine: 0}", "--set",
      "faults={}")
    #expect(result.status == 0, "\(result.errors)")
  }

  @Test func aWholeRun() throws {
    let files = RunFiles(path: "\(directory.path)/run")
    let result = try launch(inAllocation: true, "--run-directory", files.path)
    #expect(result.status == 0, "\(result.errors)")
    #expect(try files.summary().steps == 200)
    let topology = try String(contentsOfFile: "\(files.path)/topology.yaml", encoding: .utf8)
    #expect(topology.contains("security: curve") && topology.contains(":10116") && topology.contains("host: n3"))
    // All nodes have keys, and sign.
    #expect(topology.contains("run_id: \"run-") || topology.contains("run_id: run-"), "\(topology)")
    // Hosts share the directory in which Slurm starts them, and each has a part of its own.
    for host in ["n1", "n2", "n3"] {
      let run = try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/\(host)/byzsgd-runs").first ?? ""
      let part = "\(directory.path)/\(host)/byzsgd-runs/\(run)/\(host)"
      #expect(FileManager.default.fileExists(atPath: "\(part)/nodes"))
      #expect(!FileManager.default.fileExists(atPath: "\(part)/keys"))
    }
    // Resuming needs an allocation with the same number of hosts.
    let more = ["resume", files.path, "--set", "training.steps=300"]
    let resumed = try run(inAllocation: false, more)
    #expect(resumed.output.hasPrefix("--nodes=3\n"), "\(resumed.errors)")
    let script = try run(inAllocation: false, more + ["--script"])
    #expect(script.output.hasSuffix(" resume \(files.path) --set training.steps=300\n"), "\(script)")
  }

  @Test func fewerHostsThanTheAllocationHas() throws {
    let result = try launch(inAllocation: true, "--hosts", "4")
    #expect(result.status == 64 && result.errors.contains("--hosts 4: the allocation has only 3"), "\(result.errors)")
  }

  @Test func launchRequestsAnAllocation() throws {
    let missing = try launch(inAllocation: false)
    #expect(missing.status == 64 && missing.errors.contains("pass the number of hosts with --hosts"))
    let options = "--partition=gpu '--comment=a b'"
    let result = try launch(inAllocation: false, "--hosts", "3", "--slurm", options)
    let words = result.output.split(separator: "\n").map(String.init)
    #expect(
      words.prefix(4) == ["--nodes=3", "--job-name=quadratic", "--partition=gpu", "--comment=a b"], "\(result.errors)")
    #expect(
      Array(words.dropFirst(5)) == [
        "launch", quadratic, "--over", "slurm", "--hosts", "3", "--slurm", options,
      ])
  }

  @Test func theScriptHasAllOptionsOfTheCommand() throws {
    let result = try launch(
      inAllocation: false, "--script", "--hosts", "2", "--set", "name=it's", "--fault", "worker-1=crash:step=3",
      "--json")
    #expect(result.status == 64)
    let good = try launch(
      inAllocation: false, "--script", "--hosts", "2", "--set", "training={steps: 3}", "--fault", "worker-1=none",
      "--metrics", "0.0.0.0:9000", "--page", "--tensorboard", "/boards", "--json", "--slurm", "-p gpu -t 5", "--port",
      "9", "--no-sandbox")
    let lines = good.output.split(separator: "\n", omittingEmptySubsequences: false)
    #expect(lines.prefix(3) == ["#!/bin/sh", "#SBATCH --requeue", "#SBATCH --open-mode=append"], "\(good.errors)")
    let words = [
      "launch \(quadratic) --over slurm --set 'training={steps: 3}' --fault worker-1=none --no-sandbox",
      "--slurm '-p gpu -t 5' --port 9 --metrics 0.0.0.0:9000 --page --tensorboard /boards --json",
    ]
    #expect(lines[3...5] == ["#SBATCH --job-name=quadratic", "#SBATCH --nodes=2", "#SBATCH -p gpu -t 5"])
    #expect(lines[6].hasSuffix(" " + words.joined(separator: " ")), "\(lines[6])")
  }
}
