import ByzSystem
import ByzSites
import ArgumentParser
import ByzLaunch
import ByzText
import ByzTopology

/// The options that give `HostChoices`.
struct HostChoiceOptions: ParsableArguments {
  @Option(help: "Your site, or SITE/HOST if it has several hosts.")
  var site: String?

  @Option(
    help: ArgumentHelp(
      "The data directory of this host's nodes. A server without one, or with none, evaluates no model. Like the next "
        + "options, it can be repeated for single nodes, as in server-1=none.", valueName: "[node=]path"),
    completion: .directory)
  var data: [String] = []

  @Option(
    help: ArgumentHelp(
      "Where your server listens. Default: at its address, or for a host name on all interfaces.",
      valueName: "[node=]address"))
  var bind: [String] = []

  @Option(
    help: ArgumentHelp(
      "Connect through http://HOST:PORT or socks5://HOST:PORT, or none. A login belongs in the variable https_proxy.",
      valueName: "[node=]address"))
  var proxy: [String] = []

  @Option(
    help: ArgumentHelp("Reach a server at another address, such as that of a tunnel.", valueName: "server=address"))
  var address: [String] = []

  @Option(help: ArgumentHelp("The number of ranks of a worker's script under torchrun.", valueName: "[node=]number"))
  var processes: [String] = []

  @Option(
    help: ArgumentHelp("Restart a program that computes one step for longer.", valueName: "[node=]milliseconds"))
  var stepLimitMs: [String] = []

  @Option(help: ArgumentHelp("The privacy ledger of this host's data, in place of BYZSGD_LEDGER.", valueName: "name"))
  var ledger: String?

  /// Replaces those of `choices` for which there is an option.
  func update(_ choices: inout HostChoices, for topology: Topology) throws {
    choices.site = try unwrap(
      site.map(topology.site(typed:)) ?? choices.site,
      "say with --site which host this is: \(topology.hostNames(of: topology.quorums.nodeIDs).joined(separator: ", "))")
    if let ledger { choices.ledger = ledger == "none" ? nil : ledger }
    let given: KeyValuePairs<HostChoices.Field, [String]> = [
      .data: data, .bind: bind, .proxy: proxy, .address: address, .processes: processes, .stepLimit: stepLimitMs,
    ]
    for (field, arguments) in given {
      for argument in arguments { try choices.set(field, to: argument, in: topology) }
    }
  }
}
