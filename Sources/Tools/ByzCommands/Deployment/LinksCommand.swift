import ArgumentParser
import ByzNode

/// The internal command that a node starts for its sockets.
struct LinksCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "links", abstract: "Hold the sockets of the node at the other end of standard input.",
    shouldDisplay: false)

  @OptionGroup var launcher: LauncherOption

  func run() {
    launcher.endWithParent()
    hostLinks()
  }
}
