import ArgumentParser
import ByzSites

/// Python files that may run in addition to those beside the topology, and their sandbox.
package struct CodeOption: ParsableArguments {
  @Option(
    name: .customLong("code"),
    help: ArgumentHelp(
      "Allow this Python file, or the Flower app in this directory, to run. A file replaces the topology's file of the "
        + "same name. Needed if it is not beside the topology or grid that you name, or that is in a run directory. "
        + "Repeatable.",
      valueName: "file.py"),
    completion: .file(extensions: ["py"]))
  package var files: [String] = []

  @OptionGroup(title: "Sandbox") package var sandbox: SandboxOptions

  package init() {}

  package func choice() throws -> CodeChoice { CodeChoice(files: files, sandbox: try sandbox.choice()) }
}
