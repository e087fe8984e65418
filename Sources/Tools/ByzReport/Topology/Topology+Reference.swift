import ByzTopology
import ByzSchema
import ByzText

extension Topology {
  private static let pageWidth = 120

  /// The page Documentation/reference/topology.md, generated from the schema.
  ///
  /// - Parameter limits: those that belong to no single field.
  package static func reference(with limits: [(subject: String, limit: String)]) -> String {
    """
    # Topologies

    A topology is the YAML file that describes a run: the model, the data, the nodes, and how many of them may be
    Byzantine. Use this page to look up a field when you write a topology, or review a partner's.
    [The glossary](../glossary.md) explains the terms.

    ```yaml
    model: {architecture: mlp}
    data: {dataset: mnist, path: ../Datasets/mnist}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    ```

    This topology is complete. All other fields have defaults, which they also get if they are `null`.

    - Paths are relative to the file. `~/` stands for your home directory on the host that reads the file.
    - Fixed names, such as `mnist`, `median` or `true`, can have any letter case. Only `None` is refused, since it
      may mean `none` or the default. A count can be `1e3` or `1_000`.
    - `--set training.steps=200` sets any field on the command line, and can be repeated. The value is YAML.
      A mapping changes only the keys that it names, unless it names another model, rule, partition or fault. To replace
      a section, first set it to `null`. `--set 'faults={}'` removes all faults.
    - Fields whose names end in `_ms` are times in milliseconds.
    - `byzsgd check --all FILE` validates a topology, and prints it with its defaults filled in.
    - Your editor can complete the fields; `byzsgd check --help` says how.

    Some fields must be the same at all nodes, as their entries say. Nodes compare a hash of them, the *digest*, and do
    not train together if it differs. The digest does not cover the contents of data files.

    \(sections.joined(separator: "\n\n"))

    ## List of nodes

    To run nodes on several hosts, list them instead of giving a `count`. `byzsgd init` writes such a topology for
    [a run on several hosts](../hosts.md). Each entry can have the fields below.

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

    \(entries(members(of: schema["properties"]?["servers"]?["properties"]?["nodes"]?["items"]), in: ""))

    ## Limits

    Each entry above states the limits of its field. Commands also refuse what exceeds one of these:

    | what | limit |
    | --- | --- |
    \(limits.map { "| \($0.subject) | \($0.limit) |" }.joined(separator: "\n"))

    `byzsgd check --schema markdown` generates this page.
    """
  }

  /// The entries of each section, after those of the fields outside of sections.
  private static var sections: [String] {
    let fields = members(of: schema)
    let isSection = { (field: JSONValue.Member) in field.value["properties"] != nil }
    return ["## Top-level fields\n\n" + entries(fields.filter { !isSection($0) }, in: "")]
      + fields.filter(isSection).map { section in
        "## \(section.name)\n\n\(plain(section.value["description"]).wrapped(to: pageWidth))\n\n"
          + entries(members(of: section.value), in: "\(section.name).")
      }
  }

  private static func members(of schema: JSONValue?) -> [JSONValue.Member] { schema?["properties"]?.members ?? [] }

  private static func entries(_ fields: [JSONValue.Member], in path: String) -> String {
    fields.map { entry(for: $0.value, at: path + $0.name) }.joined(separator: "\n\n")
  }

  private static func entry(for field: JSONValue, at path: String) -> String {
    let meaning = plain(field["description"])
    let facts = [
      "Value: \(values(of: field).listed(or: "or"))",
      field["default"].flatMap { $0 == .null ? nil : "default: `\(plain($0))`" },
    ]
    let paragraphs = [
      "### `\(path)`", meaning,
      facts.compactMap(\.self).joined(separator: "; ") + ".",
    ]
    return paragraphs.map { $0.wrapped(to: pageWidth) }.joined(separator: "\n\n")
  }

  /// What follows "a mapping" or "a list", if the keys are fixed.
  private static func keys(of schema: JSONValue?, after words: String) -> String {
    let names = members(of: schema).map { "`\($0.name)`" + limits(of: $0.value) }
    let isChoice = schema?["maxProperties"] != nil
    return names.isEmpty || isChoice ? "" : " \(words) \(names.joined(separator: ", "))"
  }

  /// The valid numbers of a nested field, in brackets; empty if it takes none.
  private static func limits(of schema: JSONValue?) -> String {
    guard let schema, schema["minimum"] ?? schema["exclusiveMinimum"] != nil else { return "" }
    return " (\(values(of: schema).joined()))"
  }

  private static func values(of schema: JSONValue) -> [String] {
    if case .list(let choices)? = schema["enum"] {
      return choices.count > 8 ? ["a name"] : choices.filter { $0 != .null }.map { "`\(plain($0))`" }
    }
    if case .list(let parts)? = schema["anyOf"] {
      return parts.flatMap(values).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }
    guard case .list(let types)? = schema["type"] else { return values(ofType: schema["type"], in: schema) }
    return types.filter { $0 != .text("null") }.flatMap { values(ofType: $0, in: schema) }
  }

  private static func values(ofType type: JSONValue?, in schema: JSONValue) -> [String] {
    switch type {
    case .text("integer"): return ["an integer from \(plain(schema["minimum"])) to \(plain(schema["maximum"]))"]
    case .text("number"):
      let low = schema["exclusiveMinimum"].map { "above \(plain($0)), up" } ?? "from \(plain(schema["minimum"]))"
      let high = schema["exclusiveMaximum"].map { "below \(plain($0))" } ?? plain(schema["maximum"])
      return ["a number \(low) to \(high)"]
    case .text("array"): return ["a list" + keys(of: schema["items"], after: "of mappings with the keys")]
    case .text("object"):
      let each = limits(of: schema["patternProperties"]?.members.first?.value)
      return ["a mapping" + (each.isEmpty ? "" : " to numbers\(each)") + keys(of: schema, after: "with the keys")]
    case .text("boolean"): return ["`true`", "`false`"]
    default: return ["a string"]
    }
  }

  private static func plain(_ value: JSONValue?) -> String {
    if case .text(let text)? = value { text } else { value?.description ?? "" }
  }
}
