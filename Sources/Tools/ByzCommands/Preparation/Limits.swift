import ByzGrid
import ByzOperations
import ByzSites
import ByzPrograms
import ByzAggregation
import ByzLaunch
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzText
import ByzTopology

/// The limits for the reference that belong to no single field. Each comes from the constant that enforces it.
var limits: [(subject: String, limit: String)] {
  let rules = AggregationRules.all.map { ($0.name, $0.parameters) }
  let steps = AggregationRules.preAggregations.map { ($0.name, $0.parameters) }
  return maxima.map { ($0, "at most \($1)") }
    + (rules + steps).flatMap { rule, parameters in
      parameters.compactMap { parameter in parameter.rangeText.map { ("`\(parameter.name)` of `\(rule)`", $0) } }
    }
}

private let maxima: [(subject: String, limit: String)] = [
  ("the file of a topology or grid", "\(Topology.maxBytes >> 20) MiB, nested \(Tree.deepestLevel) levels deep"),
  ("the name of a run or site", "\(RunName.maxLength) characters"),
  ("the path in an `ipc://` address", "\(AddressSyntax.maxSocketPathBytes) bytes"),
  ("`servers.byzantine` with `protocol: agreed`", "\(Quorums.maxByzantineForAgreement)"),
  ("`workers.byzantine` with a rule that uses MDA", "\(MinimumDiameterAveraging.maxByzantine)"),
  ("the tensors of a model", "\(Int([ParameterShape].maxElements)) elements together"),
  ("the name of a tensor", "\([ParameterShape].maxKeyLength) characters"),
  ("the metrics of a program", "\(Evaluation.maxMetrics)"),
  ("examples times dimension of the problem `logistic`", "\(AnalyticProblem.maxInputs)"),
  ("the steps of a simulated run", "\(maxSimulatedSteps)"),
  ("the combinations of a grid", "\(Grid.maxCombinations)"),
  ("the files and directories of a program that is sent", "\(ProgramFiles.maxEntries)"),
  ("a proposal", "\(Proposal.maxBytes >> 20) MiB, of which \(Proposal.maxCodeBytes >> 20) MiB are topology and code"),
  ("the files that Kubernetes gets in a ConfigMap", "\(Manifests.maxFileBytes) bytes"),
  ("the header of a model file", "\(ExportedFile.maxHeaderBytes >> 20) MiB"),
  ("the servers of a run with `--metrics`", "\(StartPolicy.maxServers)"),
]
