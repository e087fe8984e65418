import ByzProtocol
import Foundation

/// A parser for the frequent lines. It uses pointers and `while`, since this module is not optimised: methods of collections take 20 times as long.
extension MetricsLine {
  /// Parses a line exactly as nodes write it; nil for other lines, which may still be valid.
  init?(quickly text: UnsafeRawBufferPointer) {
    guard let start = text.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return nil }
    var reader = Reader(next: start, left: text.count)
    guard reader.skip(#"{"seconds":"#), let seconds = reader.number(), let event = reader.event(),
      reader.skip("}"), reader.isAtEnd
    else { return nil }
    self.init(seconds: seconds, event: event)
  }

  struct Reader {
    var next: UnsafePointer<UInt8>
    /// The number of bytes from `next` on.
    var left: Int

    var isAtEnd: Bool { left == 0 || left == 1 && next.pointee == 10 }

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

    mutating func advance(_ count: Int) {
      next += count
      left -= count
    }

    mutating func skip(_ text: StaticString) -> Bool {
      let count = text.utf8CodeUnitCount
      guard left >= count, memcmp(next, text.utf8Start, count) == 0 else { return false }
      advance(count)
      return true
    }

    /// The number of the next bytes that are from `low` to `high`, or `other`.
    func count(from low: UInt8, to high: UInt8, or other: UInt8) -> Int {
      var count = 0
      while count < left {
        let byte = next[count]
        guard byte >= low && byte <= high || byte == other else { break }
        count += 1
      }
      return count
    }

    mutating func number() -> Double? {
      guard left > 0, next.pointee >= 45, next.pointee <= 57 else { return nil }
      // From the minus to the nine, and e. The byte that follows ends `strtod`.
      let length = count(from: 45, to: 57, or: 101)
      guard length <= 32, length < left, next[length] == 44 || next[length] == 93 || next[length] == 125 else {
        return nil
      }
      let start = UnsafeRawPointer(next).assumingMemoryBound(to: CChar.self)
      var end: UnsafeMutablePointer<CChar>?
      let number = strtod(start, &end)
      guard Int(bitPattern: end) - Int(bitPattern: start) == length, number.isFinite else { return nil }
      advance(length)
      return number
    }

    mutating func integer() -> Int? {
      let length = count(from: 48, to: 57, or: 48)
      guard length > 0, length <= 18, length < left, length == 1 || next.pointee != 48 else { return nil }
      defer { advance(length) }
      return strtol(UnsafeRawPointer(next).assumingMemoryBound(to: CChar.self), nil, 10)
    }

    /// A string of letters.
    mutating func word() -> String? {
      guard skip("\"") else { return nil }
      let start = next
      while left > 0, next.pointee | 32 >= 97, next.pointee | 32 <= 122 { advance(1) }
      let letters = UnsafeBufferPointer(start: start, count: next - start)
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
