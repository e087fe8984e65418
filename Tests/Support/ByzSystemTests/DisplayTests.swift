import Foundation
import Testing

@testable import ByzSystem

@Suite struct DisplayTests {
  @Test func aTerminalShowsTheNewestViewAndAllMessages() throws {
    let terminal = try Terminal(columns: 20, rows: 6)
    let display = Display(isQuiet: false, output: terminal.device, environment: [:])
    display.show("hello")
    display.show(progress: "1/3") { size in ["\(size.columns)x\(size.rows)", "a long line", "third"] }
    #expect(try terminal.text() == ["hello", "19x5", "a long line", "third"])
    display.show(progress: "2/3") { _ in ["first", "short"] }
    #expect(try terminal.text() == ["hello", "first", "short"])
    display.show("news")
    #expect(try terminal.text() == ["hello", "news", "first", "short"])
    display.show(progress: "3/3") { _ in ["last", "of", "all"] }
    display.finish()
    display.show("end")
    #expect(try terminal.text() == ["hello", "news", "3/3", "end"])
  }

  @Test func aLineThatIsTooLongStaysOneLine() throws {
    let terminal = try Terminal(columns: 10, rows: 6)
    let display = Display(isQuiet: false, output: terminal.device, environment: [:])
    display.show(progress: "0123456789abcdef")
    display.show(progress: "short")
    #expect(try terminal.text() == ["short"])
  }

  @Test(arguments: [["NO_COLOR": "1"], ["TERM": "dumb"]]) func plainLinesOnRequest(environment: [String: String])
    throws
  {
    let terminal = try Terminal(columns: 20, rows: 6)
    let display = Display(isQuiet: false, output: terminal.device, environment: environment)
    display.show(progress: "1/3") { _ in ["view"] }
    display.show(progress: "2/3", isMilestone: true) { _ in ["view"] }
    display.finish()
    #expect(try terminal.bytes() == "1/3\r\n2/3\r\n")
  }
}

/// A terminal after Ctrl-S, or a pager that has read enough, may block for long.
@Suite struct BlockedDisplayTests {
  @Test(.timeLimit(.minutes(10))) func blockedOutputDelaysNothing() throws {
    let pipe = try OwnedDescriptor.pipe()
    _ = fcntl(pipe.writeEnd.rawValue, F_SETFL, O_NONBLOCK)
    let zeros = [UInt8](repeating: 0, count: 4096)
    while write(pipe.writeEnd.rawValue, zeros, zeros.count) > 0 {}
    _ = fcntl(pipe.writeEnd.rawValue, F_SETFL, 0)

    let display = Display(isQuiet: false, output: FileHandle(fileDescriptor: pipe.writeEnd.rawValue))
    display.show("news")
    display.show(progress: "1/3", isMilestone: true)
    #expect(try text(from: pipe.readEnd.rawValue, to: "news\n") == "news\n")
    display.show("end")
    #expect(try text(from: pipe.readEnd.rawValue, to: "end\n") == "end\n")
  }

  /// Reads until the text ends with `end`, and drops zeros.
  private func text(from descriptor: Int32, to end: String) throws -> String {
    var text = ""
    while !text.hasSuffix(end) {
      var buffer = [UInt8](repeating: 0, count: 1 << 16)
      let count = read(descriptor, &buffer, buffer.count)
      try #require(count > 0)
      text += String(decoding: buffer[..<count].filter { $0 != 0 }, as: UTF8.self)
    }
    return text
  }
}

/// A pseudo terminal and its screen. It understands the control sequences of `Display`.
private final class Terminal {
  private struct TestFailure: Error {}

  let device: FileHandle
  private let control: FileHandle
  private var screen: [[Character]] = [[]]
  private var row = 0
  private var column = 0

  init(columns: UInt16, rows: UInt16) throws {
    let control = open("/dev/ptmx", O_RDWR | O_NOCTTY)
    // TIOCSPTLCK and TIOCGPTN, which Swift does not import.
    var lock: Int32 = 0
    var number: Int32 = 0
    guard control >= 0, ioctl(control, 0x4004_5431, &lock) == 0, ioctl(control, 0x8004_5430, &number) == 0 else {
      throw TestFailure()
    }
    self.control = FileHandle(fileDescriptor: control, closeOnDealloc: true)
    let device = open("/dev/pts/\(number)", O_RDWR | O_NOCTTY)
    guard device >= 0 else { throw TestFailure() }
    self.device = FileHandle(fileDescriptor: device, closeOnDealloc: true)
    var size = winsize(ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0)
    guard ioctl(device, UInt(TIOCSWINSZ), &size) == 0 else { throw TestFailure() }
  }

  /// The bytes written since the last call. A final zero marks their end, since the kernel delivers them with a
  /// delay.
  func bytes() throws -> String {
    try device.write(contentsOf: [0])
    var bytes: [UInt8] = []
    while bytes.last != 0 {
      var buffer = [UInt8](repeating: 0, count: 1 << 16)
      let count = read(control.fileDescriptor, &buffer, buffer.count)
      guard count > 0 else { throw TestFailure() }
      bytes += buffer[..<count]
    }
    return String(decoding: bytes.dropLast(), as: UTF8.self)
  }

  /// The lines on the screen, without blank ones at the end.
  func text() throws -> [String] {
    // Unicode scalars, since Swift takes CR LF for one character.
    var rest = Array(try bytes().unicodeScalars)[...]
    while let next = rest.popFirst() {
      switch next {
      case "\r": column = 0
      case "\n": move(to: row + 1)
      case "\u{1B}":
        guard rest.popFirst() == "[" else { throw TestFailure() }
        let number = Int(String(String.UnicodeScalarView(rest.prefix { "0"..."9" ~= $0 })))
        rest = rest.drop { "0"..."9" ~= $0 }
        switch rest.popFirst() {
        case "A": move(to: row - (number ?? 1))
        case "K": screen[row] = Array(screen[row].prefix(column))
        case "J": screen = screen[..<row] + [Array(screen[row].prefix(column))]
        default: throw TestFailure()
        }
      default:
        while screen[row].count <= column { screen[row].append(" ") }
        screen[row][column] = Character(next)
        column += 1
      }
    }
    let lines = screen.map { String($0) }
    return Array(lines.prefix((lines.lastIndex { !$0.isEmpty } ?? -1) + 1))
  }

  private func move(to row: Int) {
    self.row = row
    while screen.count <= row { screen.append([]) }
  }
}
