import ByzCrypto
import Foundation
import Synchronization
import TestSupport
import Testing

/// Simulated hosts: directories, a script in place of ssh, and a topology for them.
struct Hosts {
  let directory = TemporaryDirectory()
  let files: RunFiles
  let topology: String
  let ssh: String

  static let names = ["alpha", "beta", "gamma"]
  static let servers = (0..<5).map { "server-\($0)" }
  static let workers = (0..<7).map { "worker-\($0)" }
  static let nodes = servers + workers

  /// - Parameters:
  ///   - hostile: a shell command that the host gamma runs instead.
  ///   - keys: the directory of keys to create; nil for the protocol `paper`, which needs none.
  ///   - bare: whether hosts have none of the environment variables here.
  init(hostile: String? = nil, keys: String? = nil, bare: Bool = false) throws {
    files = RunFiles(path: "\(directory.path)/run")
    // Prints text like a login shell, and saves the process ID, so that tests can kill the connection.
    ssh = try directory.write(
      """
      #!/bin/sh
      while [ "$1" != "--" ]; do shift; done
      HOME='\(directory.path)/'"$2"; export HOME
      mkdir -p "$HOME"; cd "$HOME"; echo $$ > reached-by
      echo "Welcome to $2!"
      [ ! -e down ] || set -- -- unreachable
      case "$2" in
      unreachable) echo "ssh: connect to host unreachable port 22: No route to host" >&2; exit 255 ;;
      gamma) \(hostile ?? ":") ;;
      esac
      exec \(bare ? #"env -i HOME="$HOME" PATH=/usr/bin:/bin"# : "") sh -c "$3"
      """, to: "ssh")
    chmod(ssh, 0o700)
    var publicKeys: [String: PublicKey] = [:]
    if let keys {
      let keys = KeyDirectory(path: "\(directory.path)/\(keys)")
      for node in Self.nodes { publicKeys[node] = try keys.makeSecretKey(of: node).publicKey }
    }
    let text = try String(contentsOfFile: "\(Repository.root)/topologies/quadratic.yaml", encoding: .utf8)
    let ports = try freePorts(Self.servers.count)
    let list = { [publicKeys] (names: [String]) in
      names.enumerated().map { index, name in
        let address = name.hasPrefix("server") ? ", address: \"tcp://127.0.0.1:\(ports[index])\"" : ""
        let key = publicKeys[name].map { ", public_key: \"\($0)\"" } ?? ""
        return "\n    - {id: \(name), host: \(Self.host(of: name))\(address)\(key)}"
      }.joined()
    }
    // Short timeouts for missing nodes.
    topology = try directory.write(
      text.replacing(
        "servers: {count: 5, byzantine: 1}", with: "servers:\n  byzantine: 1\n  nodes:\(list(Self.servers))"
      )
      .replacing("workers: {count: 7, byzantine: 2}", with: "workers:\n  byzantine: 2\n  nodes:\(list(Self.workers))")
        + "\nquorum: {start_grace_ms: 300, linger_ms: 300}\n" + (keys == nil ? "protocol: paper\n" : ""),
      to: "topology.yaml")
  }

  static func host(of node: String) -> String { names[(Int(node.split(separator: "-")[1]) ?? 0) % names.count] }

  /// A host's first line, which has the version of its protocol.
  static let greeting = "byzsgd host 4"

  /// A shell command that prints the greeting, and a frame with this `header` of less than 256 bytes.
  static func saying(_ header: String) -> String {
    #"printf '\n\#(greeting)\n\\#(String(header.utf8.count, radix: 8))\0\0\0\0\0\0\0%s\n' '\#(header)'"#
  }

  /// The script, quoted for a shell.
  var quotedSSH: String { "'\(ssh)'" }

  var launchArguments: [String] {
    ["launch", topology, "--over", "ssh", "--ssh", quotedSSH, "--program", Program.path, "--run-directory", files.path]
  }

  func launch(_ options: String...) throws -> Running { try Running(launchArguments + options) }

  /// Ends the connection to the host called `name`, and makes new ones fail.
  func unplug(_ name: String) throws {
    let link = try String(contentsOfFile: "\(directory.path)/\(name)/reached-by", encoding: .utf8)
    try directory.write("", to: "\(name)/down")
    kill(try #require(pid_t(link.dropLast())), SIGKILL)
  }

  func plugIn(_ name: String) { unlink("\(directory.path)/\(name)/down") }

  /// The process of each node, once its log is copied.
  func processes() throws -> [pid_t] {
    try Self.nodes.map { node in
      _ = eventually(in: files.nodeDirectory(of: node)) { files.process(of: node) != nil }
      return try #require(files.process(of: node), "\(node)")
    }
  }

  func follow(_ options: String...) throws -> Running {
    try Running(["follow", files.path, "--ssh", quotedSSH, "--program", Program.path] + options)
  }

  /// The directory of the run on the host called `name`.
  func remoteDirectory(_ name: String) throws -> String {
    let runs = "\(directory.path)/\(name)/byzsgd-runs"
    let run = try FileManager.default.contentsOfDirectory(atPath: runs).first ?? ""
    return "\(runs)/\(run)/\(name)"
  }

  /// Kills all nodes after a failed test, and waits for their end.
  func cleanUp() {
    // A process may start another one before it is killed.
    _ = eventually(in: directory.path) { killAll() == 0 }
  }

  /// Returns the number of processes.
  private func killAll() -> Int {
    var count = 0
    // Their supervisors would restart them. The command line shows that a process belongs to this test.
    for entry in (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? [] {
      guard let process = pid_t(entry), let line = FileManager.default.contents(atPath: "/proc/\(entry)/cmdline") else {
        continue
      }
      if String(decoding: line, as: UTF8.self).contains("\(directory.path)/") {
        if kill(process, SIGKILL) == 0 { count += 1 }
      }
    }
    return count
  }
}

/// Whether `process` exists and has not ended.
func isRunning(_ process: pid_t) -> Bool {
  FileManager.default.contents(atPath: "/proc/\(process)/cmdline")?.isEmpty == false
}

/// Consecutive ports without a listener, which no other test gets. They are below those that the kernel gives to
/// connections.
func freePorts(_ count: Int) throws -> [Int] {
  func isFree(_ port: Int) -> Bool { listen(at: "0.0.0.0", port: port).map(close) != nil }
  return try nextPort.withLock { next in
    for _ in 0..<100 {
      if next + count > 32_000 { next = 20_000 }
      let ports = Array(next..<next + count)
      next += count
      if ports.allSatisfy(isFree) { return ports }
    }
    throw POSIXError(.EADDRNOTAVAIL)
  }
}

/// Random, since several processes may run tests.
private let nextPort = Mutex(Int.random(in: 20_000..<32_000))

/// A free port for `--metrics`, with those that the nodes of the default job use above it.
func freeMetricsPort() throws -> Int { try freePorts(107)[0] }

/// A socket that listens at an IPv4 address; nil if that is in use.
func listen(at address: String, port: Int) -> Int32? {
  let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
  var socketAddress = sockaddr_in()
  socketAddress.sin_family = sa_family_t(AF_INET)
  socketAddress.sin_port = UInt16(port).bigEndian
  socketAddress.sin_addr.s_addr = inet_addr(address)
  let isBound = withUnsafePointer(to: &socketAddress) { pointer in
    pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
      bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
    }
  }
  if isBound && listen(descriptor, 1) == 0 { return descriptor }
  close(descriptor)
  return nil
}
