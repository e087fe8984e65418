import ByzProtocol
import Foundation

/// A parser for the frequent lines, a hundred times as fast as `JSONDecoder`.
extension MetricsLine {
  /// Parses a line exactly as nodes write it; nil for other lines, which may still be valid.
  init?(quickly text: UnsafeRawBufferPointer) {
    var reader = Reader(rest: text[...])
    guard reader.skip(#"{"seconds":"#), let seconds = reader.number(), let event = reader.event(),
      reader.skip("}"), reader.isAtEnd
    else { return nil }
    self.init(seconds: seconds, event: event)
  }

  private struct Reader {
    var rest: UnsafeRawBufferPointer.SubSequence

    var isAtEnd: Bool { rest.allSatisfy { $0 == UInt8(ascii: "\n") } }

    mutating func event() -> Event? {
      if skip(#","omitted":"#) { return omitted() }
      if skip(#","sent":{"#) { return sent() }
      guard skip(#","step":"#), let step = integer() else { return nil }
      return skip(#","loss":"#) ? estimated(step) : updated(step)
    }

    mutating func omitted() -> Event? {
      guard let step = integer(), skip(#","steps":"#), let steps = integer(),
        skip(#","arrived":["#), let arrived = list({ $0.integer() }),
        let used = skip(#","used":["#) ? list({ $0.integer() }) : []
      else { return nil }
      let tally = Tally(steps: steps, arrived: arrived, used: used)
      guard skip(#","best_accuracy":"#) else { return .omitted(step: step, tally, bestAccuracy: nil) }
      return number().map { .omitted(step: step, tally, bestAccuracy: $0) }
    }

    mutating func sent() -> Event? {
      var kinds: [String: NodeSummary.Sent] = [:]
      while !skip("}") {
        guard kinds.isEmpty || skip(","), let kind = word(), skip(#":{"messages":"#), let messages = integer(),
          skip(#","bytes":"#), let bytes = integer(), skip("}")
        else { return nil }
        kinds[kind] = NodeSummary.Sent(messages: messages, bytes: bytes)
      }
      return .sent(kinds)
    }

    mutating func updated(_ step: Int) -> Event? {
      guard skip(#","workers":["#), let workers = list({ $0.node() }),
        skip(#","selected":["#), let selected = list({ $0.node() }),
        let projection = numbers(after: #","projection":["#), let noise = numbers(after: #","noise":["#)
      else { return nil }
      return .updated(
        step: step, workers: workers, selected: selected, projection: projection.map { Float($0) }, noise: noise)
    }

    mutating func estimated(_ step: Int) -> Event? {
      guard let loss = number(), skip(#","servers":["#), let servers = list({ $0.node() }),
        let source = skip(#","source":"#) ? word().flatMap(ModelSource.init(rawValue:)) : .median,
        let distances = numbers(after: #","distances":["#)
      else { return nil }
      return .estimated(step: step, loss: loss, servers: servers, source: source, distances: distances)
    }

    private mutating func numbers(after key: StaticString) -> [Double]? { skip(key) ? list { $0.number() } : [] }

    mutating func skip(_ text: StaticString) -> Bool {
      let count = text.utf8CodeUnitCount
      guard rest.count >= count, let start = rest.base.baseAddress,
        memcmp(start + rest.startIndex, text.utf8Start, count) == 0
      else { return false }
      rest.removeFirst(count)
      return true
    }

    mutating func number() -> Double? {
      let text = rest.prefix { $0 != UInt8(ascii: ",") && $0 != UInt8(ascii: "]") && $0 != UInt8(ascii: "}") }
      guard !text.isEmpty, text.count <= 32, text.allSatisfy({ 43...57 ~= $0 || $0 == UInt8(ascii: "e") }) else {
        return nil
      }
      rest.removeFirst(text.count)
      return Double(String(decoding: text, as: UTF8.self)).flatMap { $0.isFinite ? $0 : nil }
    }

    mutating func integer() -> Int? {
      let digits = rest.prefix { 48...57 ~= $0 }
      guard 1...18 ~= digits.count, digits.count == 1 || digits.first != 48 else { return nil }
      rest.removeFirst(digits.count)
      return digits.reduce(0) { 10 * $0 + Int($1 - 48) }
    }

    /// A string of letters.
    mutating func word() -> String? {
      guard skip("\"") else { return nil }
      let letters = rest.prefix { 97...122 ~= $0 | 32 }
      rest.removeFirst(letters.count)
      return skip("\"") ? String(decoding: letters, as: UTF8.self) : nil
    }

    mutating func node() -> NodeID? {
      let isWorker = skip(#""worker-"#)
      guard isWorker || skip(#""server-"#), let index = integer(), index < 1_000_000, skip("\"") else { return nil }
      return NodeID(isWorker ? .worker : .server, index)
    }

    mutating func list<Item>(_ item: (inout Reader) -> Item?) -> [Item]? {
      var items: [Item] = []
      while !skip("]") {
        guard items.isEmpty || skip(","), let item = item(&self) else { return nil }
        items.append(item)
      }
      return items
    }
  }
}
