import ByzSchema

/// What all pods of a run have in common. They pass the "restricted" Pod Security Standard.
package enum Pod {
  /// The mount points of the ConfigMap, the Secret, the node's claim and the claim with the data.
  static let configuration = "/etc/byzsgd", keys = "/etc/byzsgd-keys", state = "/var/lib/byzsgd", data = "/data"
  static let runDirectory = "\(state)/run"
  /// Where the image has the data sets of the examples.
  static let examples = "/usr/share/byzsgd"
  static let metricsPort = 9300
  /// The annotation of a claim that names an image with which it can be read, even if its Job is gone.
  static let imageAnnotation = "byzsgd/image"
  /// The variable with the name of the Secret, for the error if that is missing.
  package static let secretVariable = "BYZSGD_SECRET"

  /// The common fields of a pod's `spec`. The user is that of the image.
  ///
  /// With a shared namespace of processes, the node is not process 1, which would ignore SIGTERM while it starts.
  static let spec: JSONValue = [
    "restartPolicy": "Never", "automountServiceAccountToken": false, "enableServiceLinks": false,
    "shareProcessNamespace": true,
    "securityContext": [
      "runAsNonRoot": true, "runAsUser": 10001, "runAsGroup": 10001, "fsGroup": 10001,
      "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": ["type": "RuntimeDefault"],
    ],
  ]

  static let containerSecurity: JSONValue = [
    "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": ["drop": ["ALL"]],
  ]
}
