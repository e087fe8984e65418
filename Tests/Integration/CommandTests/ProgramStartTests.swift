import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// What nodes tell a program, and what they make of its answers. A stand-in for Python speaks the protocol, and logs
/// each task with its worker, BYZSGD_PROCESSES, `reproducible` and the arguments.
@Suite(.slow, .serialized) struct ProgramStartTests {
  private let directory = TemporaryDirectory()
  private let files: RunFiles
  private let python, program, topology: String

  init() throws {
    files = RunFiles(path: "\(directory.path)/run")
    python = try directory.write(
      """
      #!/usr/bin/env python3
      import json, os, struct, sys
      program, *arguments = sys.argv[2:]
      joins = "--loop" in arguments
      def answer(**fields): os.write(0, json.dumps(fields).encode() + b"\\n")
      lines = os.fdopen(os.dup(0))
      lines.readline()
      answer(tensors=[["w", [1]]], statistics=[], loss="loss", moves=joins, joins=joins)
      settings = {}
      for line in lines:
          task = json.loads(line)
          if "settings" in task: settings[task.get("worker")] = task["settings"]
          reproducible = task["task"] == "gradient" and settings[task["worker"]]["reproducible"] or None
          with open(program + ".log", "a") as log:
              facts = [task["task"], task.get("worker"), os.environ.get("BYZSGD_PROCESSES"), reproducible]
              print(*facts, *arguments, file=log)
          step = task.get("step", 0)
          value = float(task["task"] == "gradient" and "--still" not in arguments)
          os.pwrite(1, struct.pack("f", value), task["result"])
          length = {} if "--stream" in arguments else {"steps_alone": 7}
          answer(loss=10.0**step if "--rise" in arguments else 1, metrics={}, resets=int(joins), **length)
          if task["task"] == "finish": break
      """, to: "python")
    chmod(python, 0o700)
    program = try directory.write("", to: "train.py")
    topology = try directory.write(
      """
      model: {python: train.py, arguments: [--lr, 1e-3]}
      training: {local_steps: 2}
      servers: {count: 1}
      workers: {nodes: [{id: worker-0}, {id: worker-1, arguments: [north]}]}
      """, to: "t.yaml")
  }

  private func run(_ arguments: String...) throws -> Program.Result {
    unlink("\(program).log")
    return try Running(["BYZSGD_PYTHON=\(python)", Program.path] + arguments, program: "/usr/bin/env").wait()
  }

  /// The different lines about gradients and evaluations in the last command.
  private func tasks() throws -> Set<String> {
    let lines = try String(contentsOfFile: "\(program).log", encoding: .utf8).split(separator: "\n")
    return Set(lines.filter { $0.hasPrefix("gradient") || $0.hasPrefix("evaluate") }.map(String.init))
  }

  @Test(arguments: [("launch", "None"), ("simulate", "True")])
  func eachNodeGetsItsOptions(command: String, reproducible: String) throws {
    let result = try run(
      command, topology, "--run-directory", files.path, "--set", "training.steps=3", "--set",
      "workers.nodes.1.processes=2", "--", "--loop")
    #expect(result.status == 0, "\(result)")
    #expect(result.errors.contains("the program of worker-1 gets the arguments --lr 1e-3 north --loop"))
    #expect(
      try tasks() == [
        "gradient 0 1 \(reproducible) --lr 1e-3 --loop", "gradient 1 2 \(reproducible) --lr 1e-3 north --loop",
        "evaluate None 1 None --lr 1e-3 --loop",
      ])
    #expect(try files.summary().workers.map(\.resets) == [1, 1])
  }

  @Test func aResumedRunHasItsArgumentsAndItsState() throws {
    #expect(
      try run("launch", topology, "--run-directory", files.path, "--set", "training.steps=3", "--", "-v").status == 0)
    let before = try tasks()
    let kept = try directory.write("", to: "run/nodes/worker-0/program-state/secret")
    let result = try run("resume", files.path, "--code", program, "--set", "training.steps=6")
    #expect(try result.status == 0 && tasks() == before && access(kept, F_OK) == 0, "\(result)")
  }

  @Test func aScriptNeedsSteps() throws {
    let refused = try run("simulate", topology, "--run-directory", files.path, "--", "--loop")
    #expect(refused.status == 64 && refused.errors.contains("training.steps: missing"), "\(refused)")
    let tried = try run("try", program, "--run-directory", files.path, "--", "--loop")
    #expect(tried.output.hasPrefix("7 steps in ") && tried.output.contains("training.steps: 7 equals"), "\(tried)")
    let described = try run("describe", topology, "--", "--loop")
    #expect(described.output.contains("training.steps: 4 equals the script alone"), "\(described)")
    let stream = try run("describe", topology, "--", "--loop", "--stream")
    #expect(stream.status == 0 && stream.output.contains("equals the script alone is unknown"), "\(stream)")
  }

  @Test(arguments: ["launch", "simulate"]) func aModelThatNeverMovedFails(command: String) throws {
    let result = try run(
      command, topology, "--run-directory", files.path, "--set", "training.steps=3", "--", "--loop", "--still")
    #expect(result.status == 1 && result.output.contains("the model never moved"), "\(result)")
    guard command == "launch" else { return }
    let resumed = try run("resume", files.path, "--code", program, "--set", "training.steps=6")
    #expect(resumed.status == 1 && resumed.output.contains("the model never moved"), "\(resumed)")
  }

  @Test func aLossFarAboveTheInitialOneFailsATry() throws {
    let result = try run("try", program, "--run-directory", files.path, "--set", "training.steps=10", "--", "--rise")
    #expect(result.status == 1 && !result.output.contains("export"), "\(result)")
    #expect(result.errors.contains(" loss rose from 1 to "), "\(result)")
    #expect(try files.summary().findings.contains { $0.isExplodedLoss })
  }
}
