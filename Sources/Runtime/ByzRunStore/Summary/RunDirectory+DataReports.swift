import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

extension RunDirectory {
  package func write(_ reports: DataReports, of node: NodeID) throws {
    try JSON.write(Dictionary(uniqueKeysWithValues: reports.map { ("\($0)", $1) }), to: path(of: .dataReports, node))
  }

  /// The workers' reports on their data, according to f_ps + 1 servers, or to a site's own node.
  package func dataReports(in topology: Topology) -> DataReports {
    guard topology.comparesData else { return [:] }
    let witnesses = site == nil ? topology.quorums.serverIDs : ownNodes(in: topology)
    let views = witnesses.map { dataReports(of: $0, in: topology) }
    guard site != nil else { return DataReports(confirmedBy: views, of: topology.quorums.servers.byzantine) }
    // One of them may have been stopped before the end.
    func progress(_ view: DataReports) -> Int { view.count + view.values.count { $0.misfit != nil } }
    return views.max { progress($0) < progress($1) } ?? [:]
  }

  private func dataReports(of node: NodeID, in topology: Topology) -> DataReports {
    let data = read(path(of: .dataReports, node), atMost: NodeFile.dataReports.limit(in: topology)) ?? Data()
    let stored = (try? JSON.value([String: DataReport].self, in: data)) ?? [:]
    return topology.quorums.workerIDs.reduce(into: [:]) { reports, worker in
      if let report = stored["\(worker)"], report.isPossible { reports[worker] = report }
    }
  }
}
