import ByzHistory
import ArgumentParser
import ByzReport
import ByzRunStore
import ByzSystem
import ByzTopology

struct ViewOptions: ParsableArguments {
  @Flag(help: "Show the run in the browser while it runs. The address is printed first.")
  var page = false

  @Option(
    help: "Write files for TensorBoard to a new subdirectory of this directory.",
    completion: .directory)
  var tensorboard: String?

  var areGiven: Bool { page || tensorboard != nil }

  func showing<Value>(
    _ topology: Topology, in directory: RunDirectory, _ display: Display, while body: () throws -> Value
  ) throws -> Value {
    let run = RunHistory(of: topology, in: directory)
    let page = try page ? checkingUsage { try LivePage(run) } : nil
    if let page { display.show("page: \(page.address)") }
    defer { page?.finish() }
    guard let tensorboard else { return try body() }
    return try EventFiles(of: run, in: tensorboard).following(body) {
      display.show("the files for TensorBoard are incomplete: \($0)")
    }
  }
}
