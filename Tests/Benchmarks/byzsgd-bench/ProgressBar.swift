import ByzSystem

/// Shows the progress of a benchmark on standard error, and handles interruptions.
struct ProgressBar {
  private static let width = 20

  private let display: Display
  let isInterrupted: () -> Bool

  init(on display: Display, unless isInterrupted: @escaping () -> Bool) {
    self.display = display
    self.isInterrupted = isInterrupted
  }

  /// Measures all `items` in turn, `rounds` times. After the first round, an interruption keeps the results so far.
  ///
  /// - Throws: `Interrupted` in the first round, or errors of `measure`.
  func repeating<Item>(
    _ rounds: Int, _ items: [Item], name: (Item) -> String, _ measure: (Item) throws -> Void
  ) throws {
    let all = (0..<rounds).flatMap { _ in items }
    _ = try results(of: all, atLeast: items.count, name: name, measure) {
      "after \($0 / items.count) of \(rounds) rounds"
    }
  }

  /// Measures a row for each of `items`. An interruption keeps the finished rows.
  ///
  /// - Throws: `Interrupted` if no row is finished, or errors of `body`.
  func rows<Item, Result>(
    _ items: some Collection<Item>, name: (Item) -> String, _ body: (Item) throws -> Result
  ) throws -> [Result] {
    try results(of: items, atLeast: 1, name: name, body) { "with \($0) of \(items.count) rows measured" }
  }

  /// - Parameters:
  ///   - minCount: the number of results from which an interruption is no error.
  ///   - progressText: describes the progress, given the number of results.
  private func results<Item, Result>(
    of items: some Collection<Item>, atLeast minCount: Int, name: (Item) -> String, _ body: (Item) throws -> Result,
    progressText: (Int) -> String
  ) throws -> [Result] {
    defer { display.finish() }
    var results: [Result] = []
    do {
      for item in items {
        if isInterrupted() { throw Interrupted() }
        let filled = Self.width * results.count / items.count
        let bar = String(repeating: "#", count: filled) + String(repeating: ".", count: Self.width - filled)
        display.show(progress: "[\(bar)] \(results.count)/\(items.count)  \(name(item))")
        results.append(try body(item))
      }
    } catch  where isInterrupted() && results.count >= minCount {
      display.show("interrupted \(progressText(results.count))")
    }
    return results
  }
}
