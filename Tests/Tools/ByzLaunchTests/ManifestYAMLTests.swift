import ByzSchema
import Testing

@testable import ByzLaunch

@Suite struct ManifestYAMLTests {
  /// A partner chooses the names and the contents of a program's files.
  @Test(arguments: ["y", "yes", "null", "1e3", "-.5", ".5e3", "+0X1", "-0O7", "-_1", ""])
  func textThatKubectlWouldReadAsAnotherTypeIsQuoted(text: String) throws {
    #expect(try JSONValue.list([.text(text)]).yamlDocument() == "--- [\"\(text)\"]\n")
  }
}
