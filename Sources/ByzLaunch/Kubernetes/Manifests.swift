import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import ByzWeb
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
          "\(server) has no address tcp://HOST:PORT; byzsgd init --kubernetes writes a topology with Services")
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
    for case let node? in settings.dataClaims.keys where !nodes.contains(node) {
      throw Failure(description: "--data-claim: \(node) is not among the nodes of these manifests")
    }
    try checkMemory()
  }

  /// All objects but the claims, for `kubectl apply`. They can be deleted and replaced without a loss.
  package var yaml: String {
    let own = nodes.flatMap { [service(of: $0), job(of: $0)].compactMap(\.self) }
    return Self.documents([configMap, networkPolicy] + own)
  }

  /// The claims, which hold all that the nodes must not forget.
  package var claimsYAML: String { Self.documents(nodes.map(claim)) }

  private static func documents(_ objects: [String]) -> String { objects.map { "---\n\($0)\n" }.joined() }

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
  private var selection: String { "byzsgd/run: \(names.run), byzsgd/site: \"\(site)\"" }

  private func selection(of role: Role) -> String { "\(selection), byzsgd/role: \(role.rawValue)" }

  private func labels(of node: NodeID) -> String { "{\(selection(of: node.role)), byzsgd/node: \(node)}" }

  private func head(_ kind: String, _ version: String, _ name: String, of node: NodeID? = nil) -> String {
    """
    apiVersion: \(version)
    kind: \(kind)
    metadata:
      name: \(name)
      labels: \(node.map(labels) ?? "{\(selection)}")
    """
  }

  /// The digest that the partners have compared, and that of this site's files.
  private var configMapName: String { "\(names.run)-\(topology.digestText.prefix(8))-\(files.digest.prefix(8))" }

  private var configMap: String { "\(head("ConfigMap", "v1", configMapName))\nimmutable: true\n\(files.yaml)" }

  /// Only servers have a port called `links`.
  private var networkPolicy: String {
    """
    \(head("NetworkPolicy", "networking.k8s.io/v1", "\(names.run)-\(site)"))
    spec:
      podSelector: {matchLabels: {\(selection)}}
      policyTypes: [Ingress]
      ingress:
        - ports: [{port: links}]
        - ports: [{port: metrics}]
          from: [{namespaceSelector: {matchLabels: {byzsgd/metrics: "true"}}}]
    """
  }

  /// Only one pod can mount it: two with one key would be convicted.
  private func claim(of node: NodeID) -> String {
    let needs = topology.footprint(of: node.role)
    // A full disk ends a node, so there is room for all that hostile peers can send.
    let vectors = VectorPlacement(topology).areVectorsLarge ? needs.vectors + topology.hostileBytes(at: node.role) : 0
    let bytes = needs.checkpoints + needs.checkpoint + vectors
    let fields =
      ["accessModes: [ReadWriteOncePod]", "resources: {requests: {storage: \(Int(bytes / 0x1p30) + 2)Gi}}"]
      + (settings.storageClass.map { ["storageClassName: \"\($0)\""] } ?? [])
    return """
      \(head("PersistentVolumeClaim", "v1", names.name(of: node), of: node))
        annotations: {\(Pod.imageAnnotation): "\(settings.image)"}
      spec:
        \(Pod.indented(fields, by: 2))
      """
  }

  /// Whether the address of `server` names its Service: as NAME, as NAME.NAMESPACE, or with `.svc` after these two.
  private func isService(_ server: NodeID) -> Bool {
    let host = (topology.nodes[server]?.address ?? "").dropFirst("tcp://".count).prefix { $0 != ":" }
    let labels = host.split(separator: ".").map(String.init)
    return labels.first == names.name(of: server) && (labels.count <= 2 || labels[2] == "svc")
  }

  /// A server that is not ready waits for its peers, so they must reach it.
  private func service(of node: NodeID) -> String? {
    guard let port = topology.nodes[node]?.port else { return nil }
    return """
      \(head("Service", "v1", names.name(of: node), of: node))
      spec:
        type: \(isService(node) ? "ClusterIP" : "LoadBalancer")
        selector: {\(selection), byzsgd/node: \(node)}
        publishNotReadyAddresses: true
        ports: [{name: links, port: \(port)}]
      """
  }

  /// How often a pod is replaced after failures of an unknown cause. Kubernetes spreads them over about 90 minutes.
  private static let maxUnknownFailures = 20

  /// These do not count towards the limit, since hostile peers may be able to repeat them. A container that a signal
  /// has ended, such as for lack of memory, has the status 128 plus the signal's number.
  private static let uncountedStatuses: [Int32] =
    (RestartEffect.helpful.failureStatuses + [SIGABRT, SIGBUS, SIGKILL, SIGTERM].map { 128 + $0 }).sorted()

  private func job(of node: NodeID) -> String {
    let grace = ChildProcess.saveTimeout / 1_000 + 10
    return """
      \(head("Job", "batch/v1", names.name(of: node), of: node))
      spec:
        backoffLimit: \(Self.maxUnknownFailures)
        podReplacementPolicy: Failed
        podFailurePolicy:
          rules:
            - action: FailJob
              onExitCodes: {operator: In, values: \(RestartEffect.useless.failureStatuses)}
            - action: Ignore
              onPodConditions: [{type: DisruptionTarget, status: "True"}]
            - action: Ignore
              onExitCodes: {operator: In, values: \(Self.uncountedStatuses)}
        template:
          metadata:
            labels: \(labels(of: node))
            annotations: {prometheus.io/scrape: "true", prometheus.io/port: "\(Pod.metricsPort)"}
          spec:
            \(Pod.indented(Pod.fields, by: 6))
            terminationGracePeriodSeconds: \(grace)
            topologySpreadConstraints:
              - maxSkew: 1
                topologyKey: kubernetes.io/hostname
                whenUnsatisfiable: ScheduleAnyway
                labelSelector: {matchLabels: {\(selection(of: node.role))}}
            containers:
              - \(Pod.indented(container(of: node), by: 10))
            volumes:
              \(Pod.indented(volumes(of: node).map { "- {name: \($0.name), \($0.source)}" }, by: 8))
      """
  }

  private func container(of node: NodeID) -> [String] {
    var arguments = [
      "node", "\(node)", "\(Pod.configuration)/topology.yaml", "--resume", "--run-directory", Pod.runDirectory,
      "--keys", Pod.keys, "--signing-records", Pod.state, "--metrics", "\(WebAddress.everywhere):\(Pod.metricsPort)",
    ]
    if settings.terms?.program != nil {
      arguments += ["--no-sandbox"] + (files.dataPaths[node].map { ["--allow-path", $0] } ?? [])
    }
    let ports =
      ["{name: metrics, containerPort: \(Pod.metricsPort)}"]
      + (topology.nodes[node]?.port.map { ["{name: links, containerPort: \($0)}"] } ?? [])
    let budget = vectorBudget(of: node).map { ", {name: \(VectorPlacement.memoryVariable), value: \(mebibytes($0))}" }
    return [
      "name: node", "image: \"\(settings.image)\"", "command: [byzsgd]",
      "args: [\(arguments.map(\.debugDescription).joined(separator: ", "))]",
      "env: [{name: HOME, value: /tmp}, {name: XDG_STATE_HOME, value: \(Pod.state)}, "
        + "{name: \(Pod.secretVariable), value: \(names.secret)}\(budget ?? "")]",
      "ports: [\(ports.joined(separator: ", "))]", "readinessProbe: {httpGet: {path: /health, port: metrics}}",
      // The page opens within an hour, once the node has loaded its code. It has its own time limit for a hang.
      "startupProbe: {httpGet: {path: /live, port: metrics}, periodSeconds: 5, failureThreshold: 720}",
      "livenessProbe: {httpGet: {path: /live, port: metrics}, timeoutSeconds: 10, failureThreshold: 6, "
        + "terminationGracePeriodSeconds: 5}",
      "resources: \(resources(of: node))", Pod.containerSecurity, "terminationMessagePolicy: FallbackToLogsOnError",
      "volumeMounts:",
    ]
      + volumes(of: node).map {
        "  - {name: \($0.name), mountPath: \($0.path)\($0.isReadOnly ? ", readOnly: true" : "")}"
      }
  }

  /// Without `--memory`, a pod requests no more than this for its vectors, so that common hosts can run it.
  private static let maxDefaultBudget = 8 * 0x1p30

  /// The bytes of memory for the vectors of `node`; nil if they are too small for a budget.
  ///
  /// A node could not find this out: a pod without a limit sees all memory of its host, and the topology does not say
  /// that each node has a pod of its own.
  private func vectorBudget(of node: NodeID) -> Double? {
    guard VectorPlacement(topology).areVectorsLarge else { return nil }
    let needs = topology.footprint(of: node.role)
    return settings.memory.flatMap(bytes(inQuantity:)).map { VectorPlacement.budget(in: $0, besides: needs) }
      ?? min(needs.vectors, Self.maxDefaultBudget)
  }

  private func mebibytes(_ bytes: Double) -> String { "\(Int((bytes / 0x1p20).rounded(.up)))Mi" }

  /// Without `--memory`, a pod requests so many bytes for data and activations, whose size is unknown.
  private static let dataBytes = 192 * 0x1p20

  /// The bytes of vectors that a node without a budget may hold in memory, with all that hostile peers can send.
  private func unbudgetedVectors(of role: Role) -> Double {
    let needs = topology.footprint(of: role)
    return needs.vectors + needs.copies + topology.hostileBytes(at: role)
  }

  /// With fewer bytes of memory, `node` cannot run, or hostile peers can have it killed.
  private func minMemory(of node: NodeID) -> Double {
    let needs = topology.footprint(of: node.role)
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

  private func resources(of node: NodeID) -> String {
    // What hostile peers send beyond a budget goes to the claim.
    let vectors = vectorBudget(of: node) ?? unbudgetedVectors(of: node.role)
    let memory = settings.memory ?? mebibytes(topology.footprint(of: node.role).programs + Self.dataBytes + vectors)
    let processors = settings.processors?.description ?? "100m"
    let limits =
      ["cpu: \(settings.processors ?? 1)"] + (settings.memory.map { ["memory: \($0)"] } ?? [])
      + (settings.gpus > 0 && node.role == .worker ? ["nvidia.com/gpu: \(settings.gpus)"] : [])
    return "{requests: {cpu: \(processors), memory: \(memory)}, limits: {\(limits.joined(separator: ", "))}}"
  }

  private func secretFiles(of nodes: [NodeID]) -> [String] {
    nodes.map { "\($0).secret" } + (settings.terms == nil ? [] : [Terms.fileName])
  }

  private func volumes(of node: NodeID) -> [(name: String, source: String, path: String, isReadOnly: Bool)] {
    let items = secretFiles(of: [node]).map { "{key: \($0), path: \($0)}" }.joined(separator: ", ")
    // With an optional Secret the pod starts, and the node says what is missing.
    let key = "items: [\(items)], defaultMode: 0440, optional: true"
    let data = settings.dataClaim(of: node).map { "persistentVolumeClaim: {claimName: \"\($0)\", readOnly: true}" }
    return [
      ("topology", "configMap: {name: \(configMapName)\(files.volumeFields)}", Pod.configuration, true),
      ("key", "secret: {secretName: \(names.secret), \(key)}", Pod.keys, true),
      ("state", "persistentVolumeClaim: {claimName: \(names.name(of: node))}", Pod.state, false),
      ("tmp", "emptyDir: {}", "/tmp", false), ("shm", "emptyDir: {medium: Memory}", "/dev/shm", false),
    ] + (data.map { [("data", $0, Pod.data, true)] } ?? [])
  }
}
