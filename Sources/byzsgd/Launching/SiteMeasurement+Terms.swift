import ByzCommandLine
import ByzKeys
import ByzLaunch
import ByzRecord
import ByzTopology
import ByzWorkload

extension SiteMeasurement {
  /// Checks the terms as a node does, since a measurement also runs the program on the site's data.
  ///
  /// - Parameters:
  ///   - path: the file of `topology`.
  ///   - named: the value of `--keys`.
  /// - Throws: `UsageFailure` if the terms have changed, or the keys that decide about them are not found.
  static func checkTerms(
    of topology: Topology, at path: String, site: String, in directory: RunDirectory, keys named: String?,
    _ consent: CodeConsent
  ) throws {
    if topology.code().isEmpty { return }
    let keysOfRun = try? KeyDirectory.find(for: directory.topology, resuming: directory)
    let keys = named.map { KeyDirectory(path: $0) } ?? keysOfRun ?? KeyDirectory.beside(topology: path)
    try checkingUsage {
      if keys.isOfSite {
        let terms = try Terms(
          of: consent.permit(topology, from: path), at: path, completedBy: Terms(savedIn: keys.path))
        try terms.admit(
          to: site, by: keys, continuing: directory.path,
          advice: "For the verdict of a run that has ended, restore the files that it had")
      } else if topology.security == .curve {
        let hasKey = try topology.nodes(ofSite: site).contains { keys.holdsSecretKey(of: "\($0)") }
        try require(
          hasKey,
          "\(keys.path) has no key of your site, so the program cannot be compared with the terms; name the directory "
            + "of your keys with --keys")
      }
    }
  }
}
