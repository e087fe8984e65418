import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// The example of a `FederatedApp`. The tier `guides` follows its guide, and the tier `hosts` runs it over ssh.
@Suite(.slow, .serialized) struct SwiftAppTests {
  private let directory = TemporaryDirectory()
  private let topology = "\(Repository.root)/topologies/examples/houses/houses.yaml"
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private func houses(_ arguments: String...) throws -> Program.Result {
    let path = URL(filePath: Program.path).deletingLastPathComponent().appending(path: "houses-example").path
    return try Running(arguments, program: path).wait()
  }

  @Test func trainsWithAHostileServerAndGetsACertificate() throws {
    let launch = try houses("launch", topology, "--run-directory", files.path)
    #expect(launch.status == 0, "\(launch.errors)")
    // The noise in the prices has a variance of 0.01.
    #expect(try #require(try files.summary().loss) < 0.02)
    let model = directory["model.safetensors"]
    #expect(try houses("export", files.path, model).status == 0)

    let described = "\(files.path)/topology.yaml"
    #expect(try Program.run("verify", model, described).status == 0)
    #expect(try Program.run("verify", model, described, "--set", "model.version=2").status == 1)
    #expect(try files.report().contains("completed: 200 steps"))

    // No certificate covers compiled code, and the sender of a run directory has chosen its data.
    #expect(try houses("verify", model, described, "--program", directory.path).errors.contains("is compiled code"))
    #expect(try houses("evaluate", files.path).errors.contains("examples/houses/data\n"))
    let resumed = try houses("resume", files.path, "--set", "training.steps=210")
    #expect(resumed.status == 0, "\(resumed.errors)")
    #expect(resumed.errors.contains("examples/houses/data\n"))
  }

  @Test func columnsAreReadByName() throws {
    func loss(_ name: String, change: (String) -> String) throws -> Double? {
      for file in ["test"] + (0..<4).map({ "worker-\($0)" }) {
        let text = try Repository.text(of: "topologies/examples/houses/data/\(file).csv")
        try directory.write(change(text), to: "\(name)/\(file).csv")
      }
      let run = RunFiles(path: directory["\(name)/run"])
      _ = try houses("simulate", topology, "--set", "data.path=\(directory[name])", "--run-directory", run.path)
      return try? run.summary().loss
    }
    let clean = try #require(try loss("clean") { $0 })
    let german = try loss("german") { text in
      let rows = text.split(separator: "\n").map { $0.split(separator: ",").reversed().joined(separator: ";") }
      return "\u{FEFF}" + rows.joined(separator: "\r\n").replacing(".", with: ",")
    }
    #expect(german == clean)
    #expect(try loss("thousands") { _ in "area;age;distance;price\n1;2;3;250.000\n" } == nil)
    #expect(try loss("renamed") { $0.replacing("price", with: "rent") } == nil)
  }

  @Test func aClassifierLearnsAllClassesAndPredictsFromItsFile() throws {
    func pumps(_ arguments: String...) throws -> Program.Result {
      let path = URL(filePath: Program.path).deletingLastPathComponent().appending(path: "pumps-example").path
      return try Running(arguments, program: path).wait()
    }
    let topology = "\(Repository.root)/topologies/examples/pumps/pumps.yaml"
    let launch = try pumps("launch", topology, "--run-directory", files.path)
    #expect(launch.status == 0 && launch.output.contains("(class '"), "\(launch)")
    let recalls = try #require(try files.summary().metrics)
    #expect(recalls.count == 3 && recalls.values.allSatisfy { $0 > 0.75 }, "\(recalls)")
    let model = directory["model.safetensors"]
    #expect(try pumps("export", files.path, model).status == 0)
    for (vibration, heat, condition) in [("-1", "-1", "healthy"), ("2", "-1", "worn"), ("-1", "2", "dry")] {
      #expect(try pumps("predict", model, vibration, heat).output == "\(condition)\n")
    }
  }

  @Test func aSandboxIsRefused() throws {
    for result in try [houses("try", "--sandbox"), houses("simulate", topology, "--sandbox")] {
      #expect(result.status == 64)
      #expect(result.errors.contains("it has no sandbox"))
    }
  }

  @Test(arguments: ["simulate", "launch"]) func plainByzSGDSaysThatItLacksTheModel(command: String) throws {
    let result = try Program.run(command, topology, "--run-directory", files.path)
    #expect(result.status == 64)
    #expect(result.errors.contains("byzsgd does not contain the model 'houses'"))
  }

  @Test func helpAndAdviceNameTheExecutable() throws {
    for result in try [houses("--help"), houses("launch", "--help"), houses("faults"), houses("nonsense")] {
      let text = result.output + result.errors
      #expect(text.contains("houses-example "))
      #expect(!text.contains("byzsgd "))
    }
  }

  @Test func aMissingFileIsNamed() throws {
    let result = try houses("try", "--data", directory.path, "--run-directory", files.path)
    #expect(result.status == 1)
    #expect(result.errors.contains("\(directory["worker-0.csv"]): No such file"))
  }
}
