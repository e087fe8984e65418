import ByzFields
import ByzPython
import ByzSystem
import ByzText
import Foundation

extension PythonSearch {
  /// Virtual, conda and pyenv environments, as patterns of their directories.
  private static let environments = [
    "~/.venv", "~/*env*", "~/*/.venv", "~/*/venv", "~/.virtualenvs/*", "~/.venvs/*", "~/*envs/*", "~/*conda*",
    "~/*forge*", "~/*conda*/envs/*", "~/*forge*/envs/*", "~/*mamba*/envs/*", "~/.conda/envs/*", "~/.pyenv/versions/*",
    "/opt/*env*", "/opt/*conda*", "/opt/*conda*/envs/*", "/usr/local", "/usr",
  ]

  /// The first Python that has all modules, or else the first that lacks the fewest. `laterModules` count
  /// last, since the program may never import them.
  ///
  /// - Throws: if no Python can be started.
  func choose(in variables: [String: String]) throws -> (python: String, missing: [String]) {
    let home = variables["HOME"] ?? NSHomeDirectory()
    func expanded(_ path: String) -> String { path.hasPrefix("~/") ? home + path.dropFirst() : path }
    let all = modules + laterModules
    if let python = named.map(expanded) {
      do { return (python, try PythonNeeds.missing(all, in: python)) } catch {
        throw Failure(description: "launch.python: \(error)")
      }
    }
    func rank(_ missing: [String]) -> (Int, Int) { (missing.count(where: modules.contains), missing.count) }
    let listed = (try? String(contentsOfFile: "\(home)/.conda/environments.txt", encoding: .utf8)) ?? ""
    let active =
      [variables["BYZSGD_PYTHON"]].compactMap(\.self)
      + ["VIRTUAL_ENV", "CONDA_PREFIX"].compactMap { variables[$0].map { "\($0)/bin/python3" } }
    let inPath = (variables["PATH"] ?? "").split(separator: ":").filter { String($0).isAbsolutePath }.map {
      "\($0)/python3"
    }
    let others = listed.split(separator: "\n").map(String.init) + Self.environments.flatMap { paths(expanded($0)) }
    var best: (python: String, missing: [String])?
    var seen = Set<String>()
    for python in active + [ofLauncher] + inPath + others.map({ "\($0)/bin/python3" })
    where seen.insert(python).inserted && (active.contains(python) || inPath.contains(python) || isTrusted(python)) {
      guard !python.contains("/") || access(python, X_OK) == 0, let missing = try? PythonNeeds.missing(all, in: python)
      else { continue }
      if missing.isEmpty { return (python, []) }
      if best.map({ rank(missing) < rank($0.missing) }) ?? true { best = (python, missing) }
    }
    guard let best else {
      throw Failure(description: "no Python 3.9 or later was found; install one, or name its path in launch.python")
    }
    return best
  }

  /// Whether `python` and all directories above it belong to this user or to root.
  private func isTrusted(_ python: String) -> Bool {
    let parts = python.pathNames
    return parts.indices.allSatisfy { last in
      var status = stat()
      return stat("/" + parts[...last].joined(separator: "/"), &status) == 0 && [0, geteuid()].contains(status.st_uid)
    }
  }

  private func paths(_ pattern: String) -> [String] {
    var found = glob_t()
    defer { globfree(&found) }
    guard glob(pattern, 0, nil, &found) == 0 else { return [] }
    return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
  }
}
