import ByzHistory
import ByzReport
import ByzRunStore
import ByzSystem
import ByzTopology

/// The live page and the files for TensorBoard, which follow a run.
package struct LiveViews {
  let page: Bool
  /// The directory of the files; nil for none.
  let tensorboard: String?

  package init(page: Bool, tensorboard: String?) {
    self.page = page
    self.tensorboard = tensorboard
  }

  package func showing<Value>(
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
