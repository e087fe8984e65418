import ByzText
import Testing

@Suite struct CSVTests {
  @Test func tablesAreReadAsTheyAreWritten() {
    let pieces = ["a", ",", "\"", "\n", "\r\n", "", "é", "\"\"", "\u{301}"]
    for first in pieces {
      for second in pieces {
        let rows = [[first + second, second], ["", first]]
        #expect(CSV.rows(CSV.text(rows)) == rows)
      }
    }
    #expect(CSV.rows("").isEmpty)
  }
}
