import ByzCrypto
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The hosts of the Slurm job in which this process runs.
package struct Allocation {
  package struct Host: Equatable {
    package let name: String
    /// The name or IP address by which other hosts reach this one.
    package let address: String
  }

  package let hosts: [Host]

  package static var isPresent: Bool { ProcessInfo.processInfo.environment["SLURM_JOB_ID"] != nil }

  /// The number of the job; nil outside of an allocation.
  package static var job: Int? { ProcessInfo.processInfo.environment["SLURM_JOB_ID"].flatMap { Int($0) } }

  /// Whether Slurm has started this job before, and put it back into the queue.
  package static var isRequeued: Bool {
    ProcessInfo.processInfo.environment["SLURM_RESTART_COUNT"].flatMap { Int($0) } ?? 0 > 0
  }

  /// The CPUs that the job has on this host; nil outside of an allocation.
  package static var processors: Int? { ProcessInfo.processInfo.environment["SLURM_CPUS_ON_NODE"].flatMap { Int($0) } }

  /// A script for `sbatch` that may be requeued. Of two `options` with the same name, the last one counts.
  package static func script(options: [String?], command: String) -> String {
    let settings = ["--requeue", "--open-mode=append"] + options.compactMap(\.self)
    return "#!/bin/sh\n\(settings.map { "#SBATCH \($0)\n" }.joined())\(command)\n"
  }

  /// The port of server-0 in `job`. Jobs with near numbers get different blocks of 16 ports between 10000 and 32400,
  /// below those that Linux assigns to outgoing connections.
  ///
  /// - Parameter attempt: how often ports were in use before.
  package static func firstPort(of job: Int, attempt: Int = 0) -> Int {
    10_000 + 16 * Int((job.magnitude + UInt(attempt) * 317) % 1_400)
  }

  package init() throws {
    guard let list = ProcessInfo.processInfo.environment["SLURM_JOB_NODELIST"] else {
      throw Failure(description: "SLURM_JOB_ID is set but SLURM_JOB_NODELIST is not: this is not a Slurm allocation")
    }
    let names = try Self.scontrol("show", "hostnames", list).split(whereSeparator: \.isWhitespace).map(String.init)
    guard !names.isEmpty else {
      throw Failure(description: "scontrol shows no hosts for the allocation '\(list.sanitized)'")
    }
    hosts = names.map { Host(name: $0, address: Self.address(of: $0) ?? $0) }
  }

  /// Nil if Slurm does not tell, as with `PrivateData=nodes`.
  private static func address(of name: String) -> String? {
    (try? scontrol("show", "node", name))?.firstMatch(of: /\bNodeAddr=(\S+)/).map { String($0.1) }
  }

  private static func scontrol(_ arguments: String...) throws -> String {
    let result = try ChildProcess.run(["scontrol"] + arguments)
    guard result.exitReason == .exited(0) else {
      throw Failure(description: "scontrol \(arguments.joined(separator: " ")) failed: \(result.errors)".sanitized)
    }
    return result.output
  }
}

extension Topology {
  /// The same run with nodes distributed over `hosts` in turn, and protected links.
  ///
  /// - Parameter firstPort: the port of the first server. Those of the other servers follow.
  package func placing(on hosts: [Allocation.Host], keys: [NodeID: SecretKey], firstPort: Int) -> Topology {
    var placements: [NodeID: NodePlacement] = [:]
    for (position, node) in [quorums.serverIDs, quorums.workerIDs].flatMap({ $0.enumerated() }) {
      let host = hosts[position % hosts.count]
      var placement = nodes[node] ?? NodePlacement()
      placement.host = host.name
      placement.publicKey = keys[node]?.publicKey
      placement.bind = nil
      placement.bus = nil
      if node.role == .server {
        let server = ServerAddress(host: host.address, port: firstPort + position)
        placement.address = server.address
        placement.bind = server.bind
      }
      placement.proxy = nil
      placements[node] = placement
    }
    return placing(placements, security: .curve)
  }
}
