import ArgumentParser
import ByzText
import ByzTopology

struct SchemaCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "schema", abstract: "Print the JSON Schema of topologies, for editors.",
    discussion: """
      Save it as schema.json beside your topologies, and start each topology with the line "# yaml-language-server: \
      $schema=schema.json". Editors with a YAML language server then complete and check its fields.
      """)

  @Flag(help: "Print the schema of grids for \(executableName) sweep.")
  var grid = false

  @Flag(help: "Print the reference of all fields as Markdown.")
  var markdown = false

  func validate() throws { if grid && markdown { throw ValidationError("give either --grid or --markdown") } }

  func perform() throws -> Int32 {
    let text = markdown ? Topology.reference : (grid ? Grid.schema : Topology.schema).description
    return try finish(printing: "\(text)\n")
  }
}
