import ArgumentParser
import ByzOperations

struct ViewOptions: ParsableArguments {
  @Flag(help: "Show the run in the browser while it runs. The address is printed first.")
  var page = false

  @Option(
    help: "Write files for TensorBoard to a new subdirectory of this directory.",
    completion: .directory)
  var tensorboard: String?

  var areGiven: Bool { page || tensorboard != nil }

  var live: LiveViews { LiveViews(page: page, tensorboard: tensorboard) }
}
