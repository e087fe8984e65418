import ByzModels
import ByzSchema
import ByzText

/// What `launch`, `manifests` and `propose` take along to other hosts: the section `launch` of a topology.
package struct LaunchSettings: Hashable, Codable, Sendable {
  /// The path of Python by host, or for all hosts under the key `*`.
  package var python: [String: String] = [:]
  /// The names of environment variables. Their values are those of the launcher, and never in a topology.
  package var environment: [String] = []
  /// What may be sent besides code: paths in a program's directory. Nil for none, so that the settings of an earlier
  /// launch keep their hash.
  package var files: [String]?
  package var maxMegabytes = 100

  package init() {}

  /// The Python that the topology names for `host`.
  package func python(on host: String) -> String? { python[host] ?? python["*"] }

  /// The variable with which a site draws its random numbers from the public seed. Only the site itself may set it.
  package static let reproducibleVariable = "BYZSGD_REPRODUCIBLE"

  /// Variables that describe a host, and so cannot be taken from another.
  private static let variablesOfHosts = [
    "HOME", "LD_LIBRARY_PATH", "XDG_STATE_HOME", Ledger.variable, reproducibleVariable,
  ]

  static let fields: [FieldDeclaration<LaunchSettings>] = [
    FieldDeclaration(
      "python",
      "The path of Python on all hosts, or by host: `{alpha: ~/venv/bin/python}`. Default: each host looks for one "
        + "that has NumPy.",
      schema: .either(.anyText, .mapping(from: ".*", to: .anyText)),
      yaml: { settings in
        let entries = settings.python.sorted { $0.key < $1.key }.map { "\($0.key.yamlScalar): \($0.value.yamlScalar)" }
        return entries.isEmpty ? nil : "{\(entries.joined(separator: ", "))}"
      },
      read: { field, settings in
        if field.value?.text != nil { return settings.python["*"] = field.python() }
        for entry in field.entries(wanted: "a path, or paths by host") {
          settings.python[entry.key] = field.member(entry).python()
        }
      }),
    FieldDeclaration(
      "environment", "Names of environment variables. Nodes on other hosts get the values that they have for `launch`.",
      schema: .items(.anyText), yaml: { $0.environment.isEmpty ? nil : $0.environment.yamlList },
      read: { field, settings in
        settings.environment = (field.items() ?? []).compactMap { item in
          guard let name = item.required("the name of a variable").text() else { return nil }
          if variablesOfHosts.contains(name) { return item.fail("each host has its own \(name); leave it out") }
          return name.wholeMatch(of: #/[A-Za-z_][A-Za-z0-9_]*/#) != nil
            ? name : item.fail("must be the name of a variable without a value, not '\(name.shown())'")
        }
      }),
    FieldDeclaration(
      "files",
      "The files and directories besides code that partners, hosts and pods may get with a program, by their paths in "
        + "its directory.",
      schema: .items(.anyText), yaml: { $0.files?.yamlList },
      read: { field, settings in
        let paths = (field.items() ?? []).compactMap { $0.required("a path in the program's directory").text() }
        settings.files = paths.isEmpty ? nil : paths
      }),
    .integer(
      "max_megabytes", \.maxMegabytes, in: 1...10_000,
      "The largest size of a program's files: those that are copied for a host, a site, a sweep or a worker."),
  ]
}

extension Field {
  /// Reads the path of a Python. A topology from another person must not name any other program.
  fileprivate func python() -> String? {
    guard let path = required("the path of Python").text() else { return nil }
    if path.wholeMatch(of: #/(~?\/([^\0\n]*\/)?)?python[0-9.]*/#) != nil { return path }
    return fail("must be the path of Python, such as /opt/venv/bin/python or ~/venv/bin/python3, not '\(path.shown())'")
  }
}
