import ByzText
import Testing

@Suite struct TextTableTests {
  @Test func columnsAreAlignedAndEmptyOnesLeftOut() {
    let table = TextTable([["host", "", "GB"], ["a", "", "1000"], ["gamma"]]) { $0 == 0 ? .left : .right }
    #expect(table.lines == ["  host     GB", "  a      1000", "  gamma"])
  }

  @Test func markdownEscapesBars() {
    let lines = TextTable([["rule", "f"], ["a|b|", ""]]).markdownLines
    #expect(lines == ["| rule   | f   |", "| ------ | --- |", #"| a\|b\| |     |"#])
  }

  @Test func aParagraphIsWrappedBetweenWords() {
    #expect("one two three unbreakable".wrapped(to: 9, after: "- ") == "- one two\n  three\n  unbreakable")
    #expect("one two three".wrapped(to: 7, indentation: 1) == "one two\n three")
  }
}
