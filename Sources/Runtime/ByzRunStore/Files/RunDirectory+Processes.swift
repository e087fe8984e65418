import ByzProtocol
import ByzSystem
import Foundation

extension RunDirectory {
  /// The process that runs `node` in this directory; nil if there is none.
  ///
  /// The directory may come from an attacker, so no ID in its files is believed. The process must hold the node's lock,
  /// run the command `node` for it, and have its log open under a path without links. If another process gets the ID
  /// during these checks, the handle still refers to the one that has ended.
  package func process(of node: NodeID) throws -> ProcessHandle? {
    if lock(of: node).isUnsupported {
      throw RunDirectoryFailure(description: "the run's file system has no locks, so the process of \(node) is unknown")
    }
    guard let holder = lock(of: node).holder else { return nil }
    guard holder > 0 else {
      throw RunDirectoryFailure(description: "\(node) runs on another host or in a container; repeat the command there")
    }
    let process = try ProcessHandle(holder)
    let log = RunDirectory(path: URL(filePath: path).resolvingSymlinksInPath().path).log(of: node)
    let arguments = process.arguments.dropFirst()
    guard arguments.first == "node", arguments.contains("\(node)"), process.openFiles.contains(log) else {
      throw RunDirectoryFailure(
        description:
          "process \(holder) holds the lock of \(node), but is not that node of this run, or is another user's")
    }
    return process
  }
}
