import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// The command of one script of a Flower app, as it follows `python`.
struct FlowerScript: Encodable, Hashable, Sendable {
  /// Relative to the app's directory, and beneath it.
  let file: String
  /// Whether it runs as with `python -m`.
  let isModule: Bool
  /// Python splits these as a shell would.
  let arguments: String
  let command: String

  init?(_ command: String) {
    let pattern = #/(?:((?:\w[\w.-]*/)*\w[\w.-]*\.py)|-m (\w+(?:\.\w+)*))((?: [^\0\n]*)?)/#.asciiOnlyWordCharacters()
    guard let (_, path, module, arguments) = command.wholeMatch(of: pattern)?.output else { return nil }
    file = path.map(String.init) ?? "\((module ?? "").replacing(".", with: "/")).py"
    isModule = module != nil
    self.arguments = String(arguments)
    self.command = command
  }

  /// Reads a field, and reports its errors.
  fileprivate static func read(_ field: Field) -> FlowerScript? {
    guard let text = field.text() else { return nil }
    return FlowerScript(text)
      ?? field.fail(
        "must be a script in the app's directory with its arguments, such as 'main.py --rounds 3' or '-m app.main', "
          + "not '\(text.shown())'")
  }
}

/// The fields `server` and `client` of a model: the scripts of a Flower app that needs no `pyproject.toml`.
package struct FlowerScripts: Hashable, Sendable {
  let server: FlowerScript
  /// Nil if `server` starts a simulation.
  let client: FlowerScript?

  package static let keys = ["server", "client"]

  var all: [FlowerScript] { [server, client].compactMap(\.self) }

  /// The fields, as `key: value`.
  package var yaml: [String] { zip(Self.keys, all).map { "\($0): \($1.command.yamlScalar)" } }

  /// Reads the fields, and reports their errors. Nil if the model has none.
  static func read(_ model: Field) -> FlowerScripts? {
    let client = FlowerScript.read(model["client"])
    if client != nil, model["server"].value == nil {
      model["client"].report("also needs model.server, the script that calls start_server")
    }
    guard let server = FlowerScript.read(model["server"]) else { return nil }
    if model["run_config"].value != nil { model["run_config"].report("scripts have none; give them arguments") }
    return FlowerScripts(server: server, client: client)
  }
}

// MARK: - Advice for a user who has not named the scripts

extension ProgramSource {
  /// The scripts that the user seems to mean, although this source names none. Only texts are searched.
  package var presumedScripts: FlowerScripts? {
    func text(_ name: String) -> String {
      String(
        decoding: (try? UntrustedFile(realPath("\(directory)/\(name)")).read(atMost: 1 << 20)) ?? Data(), as: UTF8.self)
    }
    func kinds(in name: String) -> [Substring] {
      let code = text(name)
      guard code.contains("flwr"), !code.contains("import byzsgd") else { return [] }
      return code.matches(of: /(?m)^[^#\n]*(?:start_(?:numpy_)?|run_(?=sim))(server|client|simulation)\(/).map(\.1)
    }
    let isComplete =
      isFlowerApp ? scripts != nil || text(Self.projectFile).contains("serverapp") : kinds(in: name).isEmpty
    if isComplete { return nil }
    let names = (isFlowerApp ? [] : [name]) + pythonFiles(in: "", depth: 2)
    let calls = names.flatMap { name in kinds(in: name).map { (kind: $0, name: name) } }
    guard let start = calls.first(where: { $0.kind != "client" }), let server = FlowerScript(start.name) else {
      // The call may be in a module that the server's script imports.
      let found: String? = names.first { $0.pathNames.last == "server.py" }
      if isFlowerApp, found == nil || calls.isEmpty { return nil }
      let client = FlowerScript(isFlowerApp ? calls[0].name : name)
      return FlowerScript(found ?? "server.py").map { FlowerScripts(server: $0, client: client) }
    }
    let client = calls.first { $0.kind == "client" }?.name ?? "client.py"
    return FlowerScripts(server: server, client: start.kind == "server" ? FlowerScript(client) : nil)
  }

  /// Relative to `directory`; those of a directory come before those of its subdirectories.
  private func pythonFiles(in prefix: String, depth: Int) -> [String] {
    let entries = (try? FileManager.default.contentsOfDirectory(atPath: "\(directory)/\(prefix)")) ?? []
    let names = entries.filter { !$0.hasPrefix(".") }.sorted().prefix(200).map { prefix + $0 }
    let deeper = depth == 0 ? [] : names.flatMap { pythonFiles(in: "\($0)/", depth: depth - 1) }
    return names.filter { $0.hasSuffix(".py") } + deeper
  }

  /// What to write if there are `presumedScripts`, which as ordinary programs would wait at a port for ever, or if an
  /// app has neither scripts nor a project file.
  package var adviceOnScripts: String? {
    guard let scripts = presumedScripts else { return adviceWithoutProject }
    let options = zip(FlowerScripts.keys, scripts.all).map { "--set 'model.\($0)=\($1.command)'" }
    return "this is a Flower app of scripts. Name its directory and its scripts, each followed by any arguments, in "
      + "which {index} is the worker's number.\n  in a topology: model: "
      + "{\(Self.flowerApp(directory: directory, scripts: scripts).yaml.joined(separator: ", "))}\n"
      + "  to try it, with --sandbox if others have written it: "
      + "\(executableName) try \(directory.shellQuoted) \(options.joined(separator: " "))"
  }

  private var adviceWithoutProject: String? {
    guard isFlowerApp, scripts == nil, isDirectory(path) else { return nil }
    if FileManager.default.fileExists(atPath: mainFiles[0]) { return nil }
    return "\(path.sanitized) has no \(Self.projectFile). If the app consists of scripts, name them in the topology, "
      + "or with --set model.server=FILE --set model.client=FILE"
  }
}
