import ByzText
import Testing

@Suite struct CSVTests {
  @Test func tablesAreReadAsTheyAreWritten() {
    let pieces = ["a", ",", "\"", "\n", "\r\n", "", "é", "\"\"", "\u{301}", "=", "'", "-1", " ", ";", ";=", "\t'-"]
    for first in pieces {
      for second in pieces {
        let rows = [[first + second, second], ["", first]]
        #expect(CSV.rows(CSV.text(rows)) == rows)
      }
    }
    #expect(CSV.rows("").isEmpty)
  }

  @Test func noTextBecomesAFormula() {
    #expect(CSV.text([["=1+1", "@sum", " +a", "-b", "a;=1"]]) == "'=1+1,'@sum,' +a,'-b,\"a;'=1\"\n")
    #expect(CSV.text([["-1.5", "-1e-05", "it's"]]) == "-1.5,-1e-05,it's\n")
  }
}
