import ByzFields

extension Topology {
  /// The page Documentation/reference/topology.md, generated from the schema.
  package static var reference: String {
    """
    # Topologies

    A topology is a YAML file that describes a run: the model, the data, the nodes, and how many of them may be \
    Byzantine. All nodes of a run
    need the same file. `byzsgd check --all FILE` prints it with all fields, its guarantees and its costs.

    ```yaml
    model: {architecture: mlp}
    data: {dataset: mnist, path: ../Datasets/mnist}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    ```

    This topology is complete. All other fields have defaults, which they also get if they are `null`.

    - Paths are relative to the file.
    - `--set training.steps=200` sets any field on the command line, and can be repeated. The value is YAML.
    - An unknown field is an error. The message suggests the nearest known field.
    - Editors complete and check topologies with the JSON Schema that `byzsgd schema` prints, and grids of `byzsgd \
    sweep` with that of
      `byzsgd schema --grid`. Save it beside your files, and start each file with `# yaml-language-server: \
    $schema=schema.json`.

    All nodes must agree on the fields that the tables mark. Every message contains a SHA-256 digest of them. Nodes \
    with different digests
    cannot train together: when they connect, both log both digests. The digest does not cover the contents of data \
    files, so nodes may train
    on different data.

    \(sections.joined(separator: "\n\n"))

    ## List of nodes

    To run nodes on several hosts, list them instead of giving a `count`. `byzsgd init` writes such a topology, and \
    [several-hosts.md](../hosts/several-hosts.md)
    explains it.

    ```yaml
    security: curve
    servers:
      byzantine: 1
      nodes:
        - {id: server-0, public_key: "...", host: alpha, address: "tcp://192.0.2.10:7000"}
        - {id: server-1, public_key: "...", host: beta, address: "tcp://beta.example.org:7001", bind: "tcp://*:7001"}
        - ...
    workers:
      byzantine: 2
      nodes:
        - {id: worker-0, public_key: "...", host: alpha, data: /scratch/mnist}
        - ...
    ```

    \(table(members(of: schema["properties"]?["servers"]?["properties"]?["nodes"]?["items"]), in: ""))

    `byzsgd schema --markdown` generates this page.
    """
  }

  /// A table for each section, after one for the fields outside of sections.
  private static var sections: [String] {
    let fields = members(of: schema)
    let isSection = { (field: JSONValue.Member) in field.value["properties"] != nil }
    return ["## The file\n\n" + table(fields.filter { !isSection($0) }, in: "")]
      + fields.filter(isSection).map { section in
        "## \(section.name)\n\n\(plain(section.value["description"]))\n\n"
          + table(members(of: section.value), in: "\(section.name).")
      }
  }

  private static func members(of schema: JSONValue?) -> [JSONValue.Member] { schema?["properties"]?.members ?? [] }

  private static func table(_ fields: [JSONValue.Member], in path: String) -> String {
    let rows = fields.map { field in
      let defaultValue = field.value["default"].map { "`\(plain($0))`" } ?? ""
      let meaning = plain(field.value["description"]).replacing("|", with: "\\|")
      let cells = [
        "`\(path)\(field.name)`", values(of: field.value).listed(or: "or"), defaultValue,
        meaning.hasSuffix(FieldAgreement.sentence) ? "yes" : "", meaning.replacing(FieldAgreement.sentence, with: ""),
      ]
      return "| \(cells.joined(separator: " | ")) |"
    }
    return (["| field | value | default | all agree | meaning |", "| --- | --- | --- | --- | --- |"] + rows)
      .joined(separator: "\n")
  }

  private static func values(of schema: JSONValue) -> [String] {
    if case .list(let choices)? = schema["enum"] {
      return choices.count > 8 ? ["a name"] : choices.filter { $0 != .null }.map { "`\(plain($0))`" }
    }
    if case .list(let parts)? = schema["anyOf"] {
      return parts.flatMap(values).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }
    let type = if case .list(let types)? = schema["type"] { types.first } else { schema["type"] }
    switch type {
    case .text("integer"):
      guard case .integer(let high)? = schema["maximum"], high < NumberBounds.largest else {
        return ["integer, from \(plain(schema["minimum"]))"]
      }
      return ["integer, \(plain(schema["minimum"])) to \(high)"]
    case .text("number"):
      let low = schema["exclusiveMinimum"].map { "above \(plain($0))" } ?? "from \(plain(schema["minimum"]))"
      return ["number, \(low)" + (schema["exclusiveMaximum"].map { " to below \(plain($0))" } ?? "")]
    case .text("array"): return ["a list"]
    case .text("object"): return ["a mapping"]
    default: return ["string"]
    }
  }

  private static func plain(_ value: JSONValue?) -> String {
    if case .text(let text)? = value { text } else { value?.description ?? "" }
  }
}
