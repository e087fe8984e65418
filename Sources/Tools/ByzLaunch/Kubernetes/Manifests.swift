import ByzSites
import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The objects with which one owner runs its nodes in its own Kubernetes. They contain no secret key.
///
/// There is no operator, and no pod has a token for the API. A Job restarts its node, and the
/// run continues by itself. So there is no PodDisruptionBudget: for Jobs it can only demand a fixed number of pods, and
/// would block every drain once a node has ended.
package struct Manifests {
  private let topology: Topology
  private let settings: PodSettings
  private let names: KubernetesNames
  private let files: PodFiles
  /// The value of the label `byzsgd/site`.
  private let site: String
  /// It has the digest that the partners have compared, and that of this site's files.
  private let configMapName: String
  private let footprints: (server: Footprint, worker: Footprint)
  package let nodes: [NodeID]

  /// - Parameters:
  ///   - topology: described, and with the paths of Python files that may be read.
  ///   - site: nil for all nodes.
  /// - Throws: what does not work in a cluster, and what to do about it.
  package init(_ topology: Topology, site: String?, _ settings: PodSettings) throws(Failure) {
    nodes = try topology.nodes(ofSite: site)
    if let server = topology.quorums.serverIDs.first(where: { topology.nodes[$0]?.port == nil }) {
      throw Failure(
        description:
          "\(server) has no address tcp://HOST:PORT; "
          + "\(executableName) init --kubernetes writes a topology with Services"
      )
    }
    if let server = nodes.first(where: { topology.nodes[$0]?.port == Pod.metricsPort }) {
      throw Failure(
        description: "\(server) has the port \(Pod.metricsPort), at which pods serve metrics; choose another")
    }
    self.topology = topology
    self.settings = settings
    names = KubernetesNames(run: topology.name)
    self.site = site.map { KubernetesNames.label($0, atMost: 24) } ?? "all"
    files = try PodFiles(of: nodes, in: topology, settings)
    configMapName = "\(names.run)-\(topology.digestText.prefix(8))-\(files.digest.prefix(8))"
    footprints = (topology.footprint(of: .server), topology.footprint(of: .worker))
    for case let node? in settings.dataClaims.keys where !nodes.contains(node) {
      throw Failure(description: "--data-claim: \(node) is not among the nodes of these manifests")
    }
    try checkMemory()
  }

  /// All objects but the claims, for `kubectl apply`. They can be deleted and replaced without a loss.
  package func yaml() throws -> String {
    let own = nodes.flatMap { [service(of: $0), job(of: $0)].compactMap(\.self) }
    return try ([configMap, networkPolicy] + own).map { try $0.yamlDocument() }.joined()
  }

  /// The claims, which hold all that the nodes must not forget.
  package func claimsYAML() throws -> String { try nodes.map { try claim(of: $0).yamlDocument() }.joined() }

  /// What the pods get, and what the user has to do beside applying the manifests.
  package func notes(keysIn directory: String) -> [String] {
    let keys = secretFiles(of: nodes).map { "--from-file=\("\(directory)/\($0)".shellQuoted)" }.joined(separator: " ")
    let secret = "the pods read their keys from a Secret: kubectl create secret generic \(names.secret) \(keys)"
    let outside = nodes.filter { $0.role == .server && !isService($0) }.map {
      "\($0) gets a LoadBalancer, which all nodes must reach at \(topology.nodes[$0]?.address ?? "")"
    }
    let privacy = topology.training.privacy.map { _ in
      [
        "the run is private: the image needs opacus, and servers' test data must be public",
        "each pod has a new ledger on its claim: your own ledgers neither limit this run nor count it",
      ]
    }
    let claims = "the pods wait for their claims, which the same command prints with --claims"
    return files.notes + [claims] + (topology.security == .curve ? [secret] : []) + outside + (privacy ?? [])
  }
}

extension Manifests {
  /// The labels of this site's objects, or of those of one role or one node.
  private func labels(role: Role? = nil, node: NodeID? = nil) -> JSONValue {
    let common: JSONValue = ["byzsgd/run": .text(names.run), "byzsgd/site": .text(site)]
    return common.adding(["byzsgd/role": role.map { .text($0.rawValue) }, "byzsgd/node": node.map { "\($0)" }])
  }

  private func object(
    _ kind: String, version: String = "v1", name: String, of node: NodeID? = nil, annotations: JSONValue? = nil
  ) -> JSONValue {
    let metadata: JSONValue = ["name": .text(name), "labels": labels(role: node?.role, node: node)]
    return [
      "apiVersion": .text(version), "kind": .text(kind), "metadata": metadata.adding(["annotations": annotations]),
    ]
  }

  private func footprint(of role: Role) -> Footprint { role == .server ? footprints.server : footprints.worker }

  private var configMap: JSONValue {
    object("ConfigMap", name: configMapName).adding(["immutable": true]).adding(files.configMapData)
  }

  /// Only servers have a port called `links`.
  private var networkPolicy: JSONValue {
    let monitors: JSONValue = ["namespaceSelector": ["matchLabels": ["byzsgd/metrics": "true"]]]
    let spec: JSONValue = [
      "podSelector": ["matchLabels": labels()], "policyTypes": ["Ingress"],
      "ingress": [["ports": [["port": "links"]]], ["ports": [["port": "metrics"]], "from": [monitors]]],
    ]
    return object("NetworkPolicy", version: "networking.k8s.io/v1", name: "\(names.run)-\(site)").adding(["spec": spec])
  }

  /// Only one pod can mount it: two with one key would be convicted.
  private func claim(of node: NodeID) -> JSONValue {
    let needs = footprint(of: node.role)
    // A full disk ends a node, so there is room for all that hostile peers can send.
    let vectors = VectorPlacement(topology).areVectorsLarge ? needs.vectors + topology.hostileBytes(at: node.role) : 0
    let bytes = needs.checkpoints + needs.checkpoint + vectors
    let storage = "\(Int(bytes / 0x1p30) + 2)Gi"
    let spec: JSONValue = ["accessModes": ["ReadWriteOncePod"], "resources": ["requests": ["storage": .text(storage)]]]
    let annotations: JSONValue = [Pod.imageAnnotation: .text(settings.image)]
    return object("PersistentVolumeClaim", name: names.name(of: node), of: node, annotations: annotations)
      .adding(["spec": spec.adding(["storageClassName": settings.storageClass.map(JSONValue.text)])])
  }

  /// Whether the address of `server` names its Service: as NAME, as NAME.NAMESPACE, or with `.svc` after these two.
  private func isService(_ server: NodeID) -> Bool {
    let host = (topology.nodes[server]?.address ?? "").dropFirst("tcp://".count).prefix { $0 != ":" }
    let labels = host.split(separator: ".").map(String.init)
    return labels.first == names.name(of: server) && (labels.count <= 2 || labels[2] == "svc")
  }

  /// A server that is not ready waits for its peers, so they must reach it.
  private func service(of node: NodeID) -> JSONValue? {
    guard let port = topology.nodes[node]?.port else { return nil }
    let spec: JSONValue = [
      "type": isService(node) ? "ClusterIP" : "LoadBalancer", "selector": labels(node: node),
      "publishNotReadyAddresses": true, "ports": [["name": "links", "port": .integer(port)]],
    ]
    return object("Service", name: names.name(of: node), of: node).adding(["spec": spec])
  }

  /// How often a pod is replaced after failures of an unknown cause. Kubernetes spreads them over about 90 minutes.
  private static let maxUnknownFailures = 20

  /// These do not count towards the limit, since hostile peers may be able to repeat them. A container that a signal
  /// has ended, such as for lack of memory, has the status 128 plus the signal's number.
  private static let uncountedStatuses: [Int32] =
    (RestartEffect.helpful.failureStatuses + [SIGABRT, SIGBUS, SIGKILL, SIGTERM].map { 128 + $0 }).sorted()

  private func job(of node: NodeID) -> JSONValue {
    func exits(with statuses: [Int32]) -> JSONValue {
      ["operator": "In", "values": .list(statuses.map { .integer(Int($0)) })]
    }
    let rules: JSONValue = [
      ["action": "FailJob", "onExitCodes": exits(with: RestartEffect.useless.failureStatuses)],
      ["action": "Ignore", "onPodConditions": [["type": "DisruptionTarget", "status": "True"]]],
      ["action": "Ignore", "onExitCodes": exits(with: Self.uncountedStatuses)],
    ]
    let spec: JSONValue = [
      "backoffLimit": .integer(Self.maxUnknownFailures), "podReplacementPolicy": "Failed",
      "podFailurePolicy": ["rules": rules], "template": pod(of: node),
    ]
    return object("Job", version: "batch/v1", name: names.name(of: node), of: node).adding(["spec": spec])
  }

  private func pod(of node: NodeID) -> JSONValue {
    let annotations: JSONValue = ["prometheus.io/scrape": "true", "prometheus.io/port": "\(Pod.metricsPort)"]
    let spread: JSONValue = [
      "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
      "labelSelector": ["matchLabels": labels(role: node.role)],
    ]
    let spec = Pod.spec.adding([
      "terminationGracePeriodSeconds": .integer(ChildProcess.saveTimeout / 1_000 + 10),
      "topologySpreadConstraints": [spread], "containers": [container(of: node)],
      "volumes": .list(volumes(of: node).map { ["name": .text($0.name), $0.kind: $0.source] }),
    ])
    return ["metadata": ["labels": labels(role: node.role, node: node), "annotations": annotations], "spec": spec]
  }

  private func container(of node: NodeID) -> JSONValue {
    var arguments = [
      "node", "\(node)", "\(Pod.configuration)/topology.yaml", "--resume", "--run-directory", Pod.runDirectory,
      "--keys", Pod.keys, "--signing-records", Pod.state, "--metrics", "\(WebAddress.everywhere):\(Pod.metricsPort)",
    ]
    if !topology.code().isEmpty { arguments.append("--no-sandbox") }
    if settings.terms?.program != nil, let data = files.dataPaths[node] { arguments += ["--allow-path", data] }
    let ports: KeyValuePairs = ["metrics": Pod.metricsPort, "links": topology.nodes[node]?.port]
    let variables: KeyValuePairs = [
      "HOME": "/tmp", "XDG_STATE_HOME": Pod.state, Pod.secretVariable: names.secret,
      VectorPlacement.memoryVariable: vectorBudget(of: node).map(mebibytes),
    ]
    let mounts = volumes(of: node).map { volume in
      let mount: JSONValue = ["name": .text(volume.name), "mountPath": .text(volume.path)]
      return mount.adding(["readOnly": volume.isReadOnly ? true : nil])
    }
    let live: JSONValue = ["path": "/live", "port": "metrics"]
    return [
      "name": "node", "image": .text(settings.image), "command": [.text(executableName)],
      "args": .list(arguments.map(JSONValue.text)),
      "env": .list(variables.compactMap { name, value in value.map { ["name": .text(name), "value": .text($0)] } }),
      "ports": .list(
        ports.compactMap { name, port in port.map { ["name": .text(name), "containerPort": .integer($0)] } }),
      "readinessProbe": ["httpGet": ["path": "/health", "port": "metrics"]],
      // The page opens within an hour, once the node has loaded its code. It has its own time limit for a hang.
      "startupProbe": ["httpGet": live, "periodSeconds": 5, "failureThreshold": 720],
      "livenessProbe": [
        "httpGet": live, "timeoutSeconds": 10, "failureThreshold": 6, "terminationGracePeriodSeconds": 5,
      ],
      "resources": resources(of: node), "securityContext": Pod.containerSecurity,
      "terminationMessagePolicy": "FallbackToLogsOnError", "volumeMounts": .list(mounts),
    ]
  }

  /// Without `--memory`, a pod requests no more than this for its vectors, so that common hosts can run it.
  private static let maxDefaultBudget = 8 * 0x1p30

  /// The bytes of memory for the vectors of `node`; nil if they are too small for a budget.
  ///
  /// A node could not find this out: a pod without a limit sees all memory of its host, and the topology does not say
  /// that each node has a pod of its own.
  private func vectorBudget(of node: NodeID) -> Double? {
    guard VectorPlacement(topology).areVectorsLarge else { return nil }
    let needs = footprint(of: node.role)
    return settings.memory.flatMap(bytes(inQuantity:)).map { VectorPlacement.budget(in: $0, besides: needs) }
      ?? min(needs.vectors, Self.maxDefaultBudget)
  }

  private func mebibytes(_ bytes: Double) -> String { "\(Int((bytes / 0x1p20).rounded(.up)))Mi" }

  /// Without `--memory`, a pod requests so many bytes for data and activations, whose size is unknown.
  private static let dataBytes = 192 * 0x1p20

  /// The bytes of vectors that a node without a budget may hold in memory, with all that hostile peers can send.
  private func unbudgetedVectors(of role: Role) -> Double {
    let needs = footprint(of: role)
    // The process for links has its own copy of what arrives and leaves.
    return needs.vectors + needs.received + needs.retained + topology.hostileBytes(at: role)
  }

  /// With fewer bytes of memory, `node` cannot run, or hostile peers can have it killed.
  private func minMemory(of node: NodeID) -> Double {
    let needs = footprint(of: node.role)
    let hasGPU = settings.gpus > 0 && node.role == .worker
    // Even if all vectors are on the disk, a node reads one while it writes another.
    let vectors = vectorBudget(of: node) == nil ? unbudgetedVectors(of: node.role) : Double(2 * topology.vectorBytes)
    return (hasGPU ? needs.processes : needs.programs) + vectors
  }

  private func checkMemory() throws(Failure) {
    guard let memory = settings.memory, let node = nodes.max(by: { minMemory(of: $0) < minMemory(of: $1) })
    else { return }
    guard let limit = bytes(inQuantity: memory) else {
      throw Failure(description: "--memory \(memory): no host has that much")
    }
    guard limit < minMemory(of: node) else { return }
    throw Failure(
      description: "--memory \(memory): \(node) needs at least \(mebibytes(minMemory(of: node))) for this model, and "
        + "more for its data; raise the option, or leave it out")
  }

  private func resources(of node: NodeID) -> JSONValue {
    // What hostile peers send beyond a budget goes to the claim.
    let vectors = vectorBudget(of: node) ?? unbudgetedVectors(of: node.role)
    let memory = settings.memory ?? mebibytes(footprint(of: node.role).programs + Self.dataBytes + vectors)
    let limits = JSONValue(["cpu": .integer(settings.processors ?? 1)]).adding([
      "memory": settings.memory.map(JSONValue.text),
      "nvidia.com/gpu": settings.gpus > 0 && node.role == .worker ? .integer(settings.gpus) : nil,
    ])
    let cpu: JSONValue = settings.processors.map { .integer($0) } ?? "100m"
    return ["requests": ["cpu": cpu, "memory": .text(memory)], "limits": limits]
  }

  private func secretFiles(of nodes: [NodeID]) -> [String] {
    nodes.map { "\($0).secret" } + (settings.terms == nil ? [] : [Terms.fileName])
  }

  private typealias Volume = (name: String, kind: String, source: JSONValue, path: String, isReadOnly: Bool)

  private func volumes(of node: NodeID) -> [Volume] {
    let configuration = JSONValue(["name": .text(configMapName)]).adding(["items": files.volumeItems])
    let items = JSONValue.list(secretFiles(of: [node]).map { ["key": .text($0), "path": .text($0)] })
    // With an optional Secret the pod starts, and the node says what is missing.
    let key: JSONValue = ["secretName": .text(names.secret), "items": items, "defaultMode": 0o440, "optional": true]
    let volumes: [Volume] = [
      ("topology", "configMap", configuration, Pod.configuration, true), ("key", "secret", key, Pod.keys, true),
      ("state", "persistentVolumeClaim", ["claimName": .text(names.name(of: node))], Pod.state, false),
      ("tmp", "emptyDir", [:], "/tmp", false), ("shm", "emptyDir", ["medium": "Memory"], "/dev/shm", false),
    ]
    guard let claim = settings.dataClaim(of: node) else { return volumes }
    return volumes + [("data", "persistentVolumeClaim", ["claimName": .text(claim), "readOnly": true], Pod.data, true)]
  }
}
