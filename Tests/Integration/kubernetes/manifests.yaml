---
apiVersion: v1
kind: ConfigMap
metadata:
  name: byzsgd-joint-run-b6c4fb4d-12653cd2
  labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha}
immutable: true
data:
  program..program.py: |
    import os, helper

    raise SystemExit('this must not run')
  topology.yaml: |
    format: 6
    name: Joint_Run
    run_id: null
    seed: 1
    model: {python: /etc/byzsgd/program/program.py, loss: loss, tensors: {w: [1000000]}, statistics: {}}
    data: {path: /srv/data, partition: equal}
    training:
      steps: 500
      batch: 32
      balance: none
      local_steps: 1
      local_learning_rate: null
      precision: float32
      learning_rate: {initial: 0.5, decay_steps: 300.0}
      warmup_steps: 0
      cooldown_steps: 250
      momentum: {coefficient: 0.9, form: dampened, at: worker}
      gradient_clip: null
      weight_decay: 0.0
      gather_every: 10
      evaluate_every: 10
      best_by: loss
      aggregation: guarded-mda
    protocol: paper
    security: none
    disclose: []
    servers:
      byzantine: 0
      nodes:
        - {id: server-0, host: byzsgd-joint-run-server-0, address: "tcp://192.0.2.1:7000", bind: "tcp://*:7000", data: /data, site: alpha}
        - {id: server-1, address: "tcp://byzsgd-joint-run-server-1.beta:7001", site: beta}
    workers:
      byzantine: 0
      nodes:
        - {id: worker-0, host: byzsgd-joint-run-worker-0, data: /data, site: alpha}
        - {id: worker-1, site: beta}
    quorum:
      grace_ms: 2592000000
      grace_share: 0.25
      start_grace_ms: 10000
      delta_ms: 500
      retry_ms: 250
      linger_ms: 600000
      retained_steps: 3
      memory_check_every: 100
    checkpoint:
      every: 10
      keep_best: 3
    faults: {}
    simulation:
      delay_ms: {from: 0.1, to: 1.0}
      mbit_per_s: null
      gradient_ms: 1.0
binaryData: {program..helper.py: TkFNRSA9ICdaw7xyaWNoJwo=}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: byzsgd-joint-run-alpha
  labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha}
spec:
  podSelector:
    matchLabels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - {port: links}
  - ports:
    - {port: metrics}
    from:
    - namespaceSelector:
        matchLabels: {byzsgd/metrics: "true"}
---
apiVersion: v1
kind: Service
metadata:
  name: byzsgd-joint-run-server-0
  labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: server, byzsgd/node: server-0}
spec:
  type: LoadBalancer
  selector: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/node: server-0}
  publishNotReadyAddresses: true
  ports:
  - {name: links, port: 7000}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: byzsgd-joint-run-server-0
  labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: server, byzsgd/node: server-0}
spec:
  backoffLimit: 20
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
    - action: FailJob
      onExitCodes:
        operator: In
        values: [3, 4, 8, 64, 70]
    - action: Ignore
      onPodConditions:
      - {type: DisruptionTarget, status: "True"}
    - action: Ignore
      onExitCodes:
        operator: In
        values: [75, 130, 134, 135, 137, 143]
  template:
    metadata:
      labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: server, byzsgd/node: server-0}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9300"}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 70
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: server}
      containers:
      - name: node
        image: registry.example/byzsgd:1
        command: [byzsgd]
        args: [node, server-0, /etc/byzsgd/topology.yaml, --resume, --run-directory, /var/lib/byzsgd/run, --keys, /etc/byzsgd-keys, --signing-records, /var/lib/byzsgd, --metrics, "[::]:9300", --no-sandbox]
        env:
        - {name: HOME, value: /tmp}
        - {name: XDG_STATE_HOME, value: /var/lib/byzsgd}
        - {name: BYZSGD_SECRET, value: byzsgd-joint-run-keys}
        - {name: BYZSGD_VECTOR_MEMORY, value: "54Mi"}
        ports:
        - {name: metrics, containerPort: 9300}
        - {name: links, containerPort: 7000}
        readinessProbe:
          httpGet: {path: /health, port: metrics}
        startupProbe:
          httpGet: {path: /live, port: metrics}
          periodSeconds: 5
          failureThreshold: 720
        livenessProbe:
          httpGet: {path: /live, port: metrics}
          timeoutSeconds: 10
          failureThreshold: 6
          terminationGracePeriodSeconds: 5
        resources:
          requests: {cpu: "100m", memory: "574Mi"}
          limits: {cpu: 1}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: topology, mountPath: /etc/byzsgd, readOnly: true}
        - {name: key, mountPath: /etc/byzsgd-keys, readOnly: true}
        - {name: state, mountPath: /var/lib/byzsgd}
        - {name: tmp, mountPath: /tmp}
        - {name: shm, mountPath: /dev/shm}
        - {name: data, mountPath: /data, readOnly: true}
      volumes:
      - name: topology
        configMap:
          name: byzsgd-joint-run-b6c4fb4d-12653cd2
          items:
          - {key: program..helper.py, path: program/helper.py}
          - {key: program..program.py, path: program/program.py}
          - {key: topology.yaml, path: topology.yaml}
      - name: key
        secret:
          secretName: byzsgd-joint-run-keys
          items:
          - {key: server-0.secret, path: server-0.secret}
          defaultMode: 288
          optional: true
      - name: state
        persistentVolumeClaim: {claimName: byzsgd-joint-run-server-0}
      - name: tmp
        emptyDir: {}
      - name: shm
        emptyDir: {medium: Memory}
      - name: data
        persistentVolumeClaim: {claimName: test, readOnly: true}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: byzsgd-joint-run-worker-0
  labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: worker, byzsgd/node: worker-0}
spec:
  backoffLimit: 20
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
    - action: FailJob
      onExitCodes:
        operator: In
        values: [3, 4, 8, 64, 70]
    - action: Ignore
      onPodConditions:
      - {type: DisruptionTarget, status: "True"}
    - action: Ignore
      onExitCodes:
        operator: In
        values: [75, 130, 134, 135, 137, 143]
  template:
    metadata:
      labels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: worker, byzsgd/node: worker-0}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9300"}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 70
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {byzsgd/run: byzsgd-joint-run, byzsgd/site: alpha, byzsgd/role: worker}
      containers:
      - name: node
        image: registry.example/byzsgd:1
        command: [byzsgd]
        args: [node, worker-0, /etc/byzsgd/topology.yaml, --resume, --run-directory, /var/lib/byzsgd/run, --keys, /etc/byzsgd-keys, --signing-records, /var/lib/byzsgd, --metrics, "[::]:9300", --no-sandbox]
        env:
        - {name: HOME, value: /tmp}
        - {name: XDG_STATE_HOME, value: /var/lib/byzsgd}
        - {name: BYZSGD_SECRET, value: byzsgd-joint-run-keys}
        - {name: BYZSGD_VECTOR_MEMORY, value: "39Mi"}
        ports:
        - {name: metrics, containerPort: 9300}
        readinessProbe:
          httpGet: {path: /health, port: metrics}
        startupProbe:
          httpGet: {path: /live, port: metrics}
          periodSeconds: 5
          failureThreshold: 720
        livenessProbe:
          httpGet: {path: /live, port: metrics}
          timeoutSeconds: 10
          failureThreshold: 6
          terminationGracePeriodSeconds: 5
        resources:
          requests: {cpu: "100m", memory: "563Mi"}
          limits: {cpu: 1, nvidia.com/gpu: 1}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: topology, mountPath: /etc/byzsgd, readOnly: true}
        - {name: key, mountPath: /etc/byzsgd-keys, readOnly: true}
        - {name: state, mountPath: /var/lib/byzsgd}
        - {name: tmp, mountPath: /tmp}
        - {name: shm, mountPath: /dev/shm}
        - {name: data, mountPath: /data, readOnly: true}
      volumes:
      - name: topology
        configMap:
          name: byzsgd-joint-run-b6c4fb4d-12653cd2
          items:
          - {key: program..helper.py, path: program/helper.py}
          - {key: program..program.py, path: program/program.py}
          - {key: topology.yaml, path: topology.yaml}
      - name: key
        secret:
          secretName: byzsgd-joint-run-keys
          items:
          - {key: worker-0.secret, path: worker-0.secret}
          defaultMode: 288
          optional: true
      - name: state
        persistentVolumeClaim: {claimName: byzsgd-joint-run-worker-0}
      - name: tmp
        emptyDir: {}
      - name: shm
        emptyDir: {medium: Memory}
      - name: data
        persistentVolumeClaim: {claimName: own, readOnly: true}
