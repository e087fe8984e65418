import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a site has chosen for one of its hosts. No proposal has a say in this, and it applies to all later ones.
package struct HostChoices: Codable, Equatable {
  /// The fields of a node that its host chooses, by the names of their options.
  package enum Field: String, Codable, CaseIterable {
    case data, bind, proxy, address, processes
    case stepLimit = "step-limit-ms"

    /// The role of the nodes that have this field; nil for both.
    var role: Role? { self == .bind ? .server : self == .processes ? .worker : nil }
  }

  private struct Choice: Codable, Equatable {
    let field: Field
    /// Nil for all nodes of this host.
    let node: String?
    /// Nil for the word `none`.
    let value: String?
  }

  /// `SITE` or `SITE/HOST`.
  package var site: String?
  /// The name of the privacy ledger for this host's data.
  package var ledger: String?
  private var choices: [Choice] = []

  package init() {}

  /// The absolute paths that the user has named for data.
  package var dataPaths: [String] { choices.filter { $0.field == .data }.compactMap(\.value) }

  /// Makes this process and its children use `ledger`.
  package func selectLedger() { if let ledger { setenv(Ledger.variable, ledger, 1) } }

  /// Takes an option's argument, `VALUE` or `NODE=VALUE`, in place of an earlier one.
  ///
  /// - Throws: if it is invalid, or names a node of `topology` for which this host cannot choose that field.
  package mutating func set(_ field: Field, to argument: String, in topology: Topology) throws(Failure) {
    let node = argument.firstIndex(of: "=").flatMap { NodeID(argument[..<$0].lowercased()) }
    let text = String(argument.dropFirst(node.map { "\($0)=".count } ?? 0))
    let permitted = try field == .address ? topology.quorums.serverIDs : topology.nodes(ofSite: site)
    guard node.map(permitted.contains) ?? (field != .address), !text.isEmpty else {
      throw Failure(
        description: "--\(field.rawValue) must be \(field == .address ? "" : "a value, or ")NODE=VALUE with one of "
          + permitted.map(\.description).joined(separator: ", "))
    }
    if let role = field.role, text != "none", !(node.map { [$0] } ?? permitted).contains(where: { $0.role == role }) {
      throw Failure(description: "--\(field.rawValue) is only for a \(role.rawValue) of this host")
    }
    guard text == "none" || Int(text) != nil || ![.processes, .stepLimit].contains(field) else {
      throw Failure(description: "--\(field.rawValue) must be a whole number or none, not '\(text.shown())'")
    }
    choices.removeAll { $0.field == field && $0.node == node?.description }
    let value = text == "none" ? nil : field == .data ? RunDirectory.absolute(text) : text
    choices.append(Choice(field: field, node: node?.description, value: value))
  }

  private func value(of field: Field, for node: NodeID?) -> String? {
    let all = choices.filter { $0.field == field }
    return (all.first { $0.node == node?.description } ?? all.first { $0.node == nil })?.value
  }

  /// `proposed` with these choices. The values are checked when the result is written and read again.
  ///
  /// - Parameter unusedData: the common data directory if the user has named none.
  /// - Throws: if a worker of this host lacks a data directory.
  func applied(to proposed: Topology, unusedData: String) throws(Failure) -> Topology {
    let common = value(of: .data, for: nil)
    var topology = proposed.readingData(in: common ?? unusedData)
    for id in try proposed.nodes(ofSite: site) {
      var node = proposed.nodes[id] ?? NodePlacement()
      node.proxy = value(of: .proxy, for: id)
      if id.role == .server { node.bind = value(of: .bind, for: id) ?? node.defaultBind }
      if proposed.commonDataPath != nil {
        let data = value(of: .data, for: id)
        guard data != nil || id.role == .server else {
          throw Failure(description: "name the directory with the data of \(id), as in --data data")
        }
        node.hasNoData = data == nil
        node.dataPath = data == common ? nil : data
      }
      if proposed.model.hasProcess {
        node.program.stepLimitMilliseconds = value(of: .stepLimit, for: id).flatMap { Int($0) }
        if id.role == .worker { node.program.processes = value(of: .processes, for: id).flatMap { Int($0) } }
      }
      topology.nodes[id] = node
    }
    for id in proposed.quorums.serverIDs {
      if let tunnel = value(of: .address, for: id) { topology.nodes[id]?.address = tunnel }
    }
    return topology
  }
}
