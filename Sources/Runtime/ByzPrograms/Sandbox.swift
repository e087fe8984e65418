import ByzPythonBridge
import ByzSystem
import ByzText
import Foundation

/// Runs Python under bubblewrap, in namespaces of its own for files, processes, users and the network.
///
/// The file system begins empty and read-only. Whatever is mounted has the same path as on the host, so requests and
/// errors need no translation. Documentation/security.md#the-sandbox lists what a program can reach.
package struct Sandbox: Enclosure {
  package enum Mount: Equatable, Sendable {
    case readable
    case writable
    /// Another directory, writable.
    case diverted(to: String)
    /// Another directory, read-only.
    case replaced(by: String)
    /// An empty, read-only directory.
    case hidden
    /// An empty directory in memory.
    case temporary
  }

  /// The absolute path of Python.
  private let interpreter: String
  /// Paths that remain links if they are links on the host. Python may find its libraries beside their targets.
  private let links: [String]
  /// A pipe to standard error that drops control characters. A program could read a terminal or a file.
  package let errorOutput: Int32
  private var mounts: [String: Mount] = [:]
  /// The data, the grants and the ledger.
  private let inputs: [String]
  private let variables: [String]
  private let hasNetwork: Bool

  /// With its directory, since the warden has the PATH of the sandbox.
  private static let bubblewrap: String =
    ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":").map { "\($0)/bwrap" }
    .first(where: FileManager.default.isExecutableFile) ?? "bwrap"
  private static let system = ["/usr", "/sys", "/opt/rocm"]
  /// These are links into /usr on most systems.
  private static let systemLinks = ["/bin", "/sbin", "/lib", "/lib64"]
  /// What libraries need of /etc, which also has the keys of services.
  private static let configuration = [
    "alternatives", "fonts", "group", "hosts", "ld.so.cache", "localtime", "matplotlibrc", "mime.types",
    "nsswitch.conf", "os-release", "passwd", "pki/ca-trust", "pki/tls/certs", "resolv.conf", "ssl/certs",
  ]
  /// The beginnings of the names of GPUs in /dev.
  private static let devices = ["nvidia", "dri", "kfd", "dxg"]
  private static let usualVariables = [
    "BYZSGD_LOCAL_INDEX", "BYZSGD_NODE", "BYZSGD_REPRODUCIBLE", "BYZSGD_TERMINAL", "CUDA_VISIBLE_DEVICES",
    "HIP_VISIBLE_DEVICES", "LANG", "LC_ALL", "LD_LIBRARY_PATH", "MKL_NUM_THREADS", "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS", "TZ", "USER",
  ]

  /// - Parameters:
  ///   - own: the program's paths.
  ///   - secrets: directories that must stay invisible, even if they are among those of the system or of Python.
  ///   - variables: the names of further environment variables to pass on.
  /// - Throws: if this host cannot make a sandbox.
  package init(mounting own: [String: Mount], hiding secrets: [String], variables: [String], hasNetwork: Bool) throws {
    for name in variables where name.lowercased().hasSuffix("_proxy") {
      guard ProcessInfo.processInfo.environment[name]?.contains("@") == true else { continue }
      throw Failure(
        description: "the variable \(name) has the login for your proxy, which no program gets; do not grant it")
    }
    let python = try PythonInstallation()
    interpreter = python.executable
    links = Self.systemLinks + python.links
    self.variables = Self.usualVariables + variables
    self.hasNetwork = hasNetwork
    inputs = own.filter { [.readable, .writable].contains($1) }.map(\.key)
    let filter = [python.executable, "-I", "-S", try PythonPackage.own().path + "/_node/printable.py"]
    errorOutput = try ChildProcess.startReader(filter, output: STDERR_FILENO)
    let secrets = secrets.map(realPath)
    let libraries = python.paths.filter { path in !secrets.contains { $0.isWithin(realPath(path)) } }
    let visible = Self.system + Self.configuration.map { "/etc/\($0)" } + Self.systemLinks + libraries
    for path in secrets where path != "/" && access(path, F_OK) == 0 { mounts[path] = .hidden }
    for path in visible where access(path, F_OK) == 0 { mounts[path] = .readable }
    // Libraries keep caches there.
    for path in ["/tmp", homeDirectory] where path != "/" { mounts[path] = .temporary }
    mounts.merge(own) { $1 }
    let test = try? ChildProcess.run(command(mounting: mounts) + ["/bin/true"])
    guard test?.exitReason == .exited(0) else {
      throw Failure(
        description: "cannot make a sandbox for the program: \(test?.errors ?? "bwrap is not installed"). It needs the "
          + "package bubblewrap, and user namespaces (Documentation/security.md#if-no-sandbox-can-be-made)")
    }
  }

  /// All variables of bubblewrap itself, since a program can read them in /proc/1/environ.
  package var environment: [String: String] {
    var values = ["HOME": homeDirectory, "PATH": "\(parentDirectory(of: interpreter)):/usr/local/bin:/usr/bin:/bin"]
    values["BYZSGD_IN_SANDBOX"] = "1"
    // Otherwise Hugging Face tries its servers for minutes before it uses its cache.
    if !hasNetwork { values["HF_HUB_OFFLINE"] = "1" }
    return values.merging(ProcessInfo.processInfo.environment.filter { variables.contains($0.key) }) { $1 }
  }

  private struct WardenOrder: Encodable {
    let writable: [String]
    let output, unchecked: String?
    /// A pattern for the targets of links that are removed without a warning.
    let dataLinks: String
  }

  /// The command that starts Python in the sandbox, under `warden.py`. It ends when its standard input is closed.
  ///
  /// - Parameters:
  ///   - workspace: nil for a rule, which gets no inputs.
  ///   - data: the site's data directories, which a workspace without data does not get.
  package func python(in workspace: Workspace?, data: [String]) throws -> [String] {
    let withheld = workspace == nil ? inputs : workspace?.data == nil ? data + data.map(realPath) : []
    var all = mounts.filter { !withheld.contains($0.key) }
    for path in workspace?.writable ?? [] { all[path] = .writable }
    let unchecked = workspace?.output.map { "\($0).unchecked" }
    if let output = workspace?.output, let unchecked { all[output] = .diverted(to: unchecked) }
    let order = WardenOrder(
      writable: all.filter { $1 == .writable }.map(\.key) + [unchecked].compactMap(\.self), output: workspace?.output,
      unchecked: unchecked, dataLinks: workspace?.data.map { realPath($0) + "/*" } ?? "")
    let warden = [interpreter, "-I", "-S", try PythonPackage.own().path + "/_node/warden.py", try JSON.line(of: order)]
    return warden + command(mounting: all) + [interpreter]
  }

  /// What precedes a command that is to run in the sandbox.
  private func command(mounting all: [String: Mount]) -> [String] {
    var command = [Self.bubblewrap, "--unshare-all", "--unshare-user", "--die-with-parent", "--new-session"]
    // Under root, a program could otherwise mount a path again as writable, or change settings of the kernel.
    command += ["--cap-drop", "ALL", "--proc", "/proc", "--ro-bind", "/proc/sys", "/proc/sys"]
    command += ["--hostname", "localhost", "--dev", "/dev"] + (hasNetwork ? ["--share-net"] : [])
    for name in UntrustedDirectory.names(at: "/dev", beneath: "/") where Self.devices.contains(where: name.hasPrefix) {
      command += ["--dev-bind", "/dev/\(name)", "/dev/\(name)"]
    }
    var readOnly = ["/"]
    // A directory comes before what is in it.
    for (path, mount) in all.sorted(by: { $0.key < $1.key }) {
      let outer = all.filter { path.isBeneath($0.key) }.max { $0.key < $1.key }?.value
      switch mount {
      case .readable where outer == .readable, .hidden where outer == .hidden: break
      case .readable where links.contains(path) && isLink(path):
        command += ["--symlink", realPath(path), path]
      case .readable: command += ["--ro-bind", path, path]
      case .writable: command += ["--bind", path, path]
      case .diverted(let source): command += ["--bind", source, path]
      case .replaced(let source): command += ["--ro-bind", source, path]
      case .temporary: command += ["--tmpfs", path]
      case .hidden:
        command += ["--tmpfs", path]
        readOnly.append(path)
      }
    }
    return command + readOnly.flatMap { ["--remount-ro", $0] } + ["--chdir", "/", "--"]
  }
}
