/// What a host needs to know to choose the Python that runs the user's files.
struct PythonSearch: Codable {
  /// The Python that the topology names; nil to look for one.
  let named: String?
  /// The launcher's Python, which may be on the host, too.
  let ofLauncher: String?
}
