import ByzText
import Testing

@Suite struct PathTests {
  /// Swift takes each of these marks and a slash beside it for one character.
  @Test(arguments: [("a", "b"), ("a", "\u{200D}b"), ("a", "\u{301}b"), ("a\u{600}", "b")])
  func everySlashSeparates(directory: String, name: String) {
    let path = "/\(directory)/\(name)"
    #expect(path.pathNames == [directory, name] && path.throughLastSlash == "/\(directory)/")
    #expect(parentDirectory(of: path) == "/\(directory)" && path.isBeneath("/\(directory)"))
    #expect("/\(name)".isAbsolutePath && absolutePath("\(directory)/../\(name)", in: "/x") == "/x/\(name)")
  }

  @Test func aNameIsInNoDirectory() {
    #expect("a".throughLastSlash == "" && !"a".isAbsolutePath && !"/ab/c".isBeneath("/a"))
  }
}
