import ByzPOSIX
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Copies what one node has signed, out of any number of directories that claim to be that node's.
///
/// The newest valid list counts, and each of its files comes from any directory that has it. So a partner gains nothing
/// by presenting a genuine list without its files.
struct SignedFiles {
  let node: NodeID
  let topology: Topology
  let sources: [UntrustedDirectory]
  /// The merged run directory.
  let directory: RunDirectory
  let display: Display

  /// Copies the list and its files, and names all others.
  ///
  /// - Returns: the list, and whether all its files were found; nil if there is no valid list.
  func copy() throws -> (list: FileList, isWhole: Bool)? {
    let newest = newestList()
    let entries = Dictionary((newest?.list.files ?? []).map { ($0.name, $0) }) { first, _ in first }
    let files = NodeFile.signed(of: entries.keys.sorted(), in: topology)
    let signed = files.map(\.name)
    for source in sources {
      let reason = newest == nil ? ", since there is no valid list" : ", which the newest list of \(node) does not name"
      display.show(skipped: source.names.filter { !signed.contains($0) && !isUsual($0) }, in: source.path, reason)
    }
    guard let newest else {
      display.show("\(node): no directory has a list of files that it has signed in this run")
      return nil
    }
    var missing: [String] = []
    for (name, kind) in files {
      if let entry = entries[name], !copy(entry, kind) { missing.append(name) }
    }
    if !missing.isEmpty {
      display.show("\(node): no directory has \(missing.joined(separator: ", ")) as it has signed them")
    }
    // With the list, the merged directory can be collected again.
    try replaceFile(at: directory.path(of: .list, node), with: newest.data)
    return (newest.list, missing.isEmpty)
  }

  /// Whether honest directories have the unsigned file `name`, too. A message on each would hide the forgeries.
  private func isUsual(_ name: String) -> Bool {
    name == NodeFile.list.name || NodeFile.kind(of: name).map { $0.audience < .partners } == true
  }

  private func newestList() -> (list: FileList, data: Data, path: String)? {
    var lists: [(list: FileList, data: Data, path: String)] = []
    for source in sources where source.names.contains(NodeFile.list.name) {
      let path = "\(source.path)/\(NodeFile.list.name)"
      do {
        let data = try source.file(NodeFile.list.name).read(atMost: NodeFile.list.limit(in: topology))
        let list = try FileList(data, of: node, in: topology)
        guard list.run == topology.digestText else {
          throw Failure(
            description: "it is of a run of another topology, whose digest begins with "
              + "\(String(list.run.prefix(8)).sanitized), not with \(topology.digestText.prefix(8))")
        }
        lists.append((list, data, path))
      } catch {
        display.show("\(path): skipped, \(error)")
      }
    }
    guard let newest = lists.max(by: { $0.list.isOlder(than: $1.list, in: topology) }) else { return nil }
    for (list, _, path) in lists where list != newest.list {
      display.show(
        "\(path): skipped, it is of step \(list.step) in generation \(list.generation), and \(newest.path) replaces it")
    }
    return newest
  }

  /// Returns whether a source has the file. It checks all sources, in order to name each forgery.
  private func copy(_ entry: FileList.Entry, _ kind: NodeFile) -> Bool {
    var isCopied = false
    for source in sources where source.names.contains(entry.name) {
      let path = "\(source.path)/\(entry.name)"
      do {
        let file = try source.file(entry.name)
        try copy(file, as: entry, kind)
        isCopied = true
        guard file.size > entry.length else { continue }
        display.show("\(path): skipped the last \(file.size - entry.length) bytes, which \(node) has not signed")
      } catch {
        display.show("\(path): skipped, \(error)")
      }
    }
    return isCopied
  }

  private func copy(_ file: UntrustedFile, as entry: FileList.Entry, _ kind: NodeFile) throws {
    let mismatch = Failure(description: "it is not the file that \(node) has signed")
    let limit = kind.limit(in: topology)
    guard entry.length <= limit else { throw UntrustedFile.tooLarge(limit) }
    guard 0...file.size ~= entry.length else { throw mismatch }
    let target = "\(directory.nodeDirectory(of: node))/\(entry.name)"
    let unchecked = "\(target).new"
    defer { unlink(unchecked) }
    // The copy is checked, since a partner may be able to change the source meanwhile.
    try file.copy(first: entry.length, to: unchecked)
    guard try directory.open(unchecked).hash(ofFirst: entry.length) == entry.hash else { throw mismatch }
    guard rename(unchecked, target) == 0 else {
      throw WriteFailure(path: target, Errno.last)
    }
  }
}
