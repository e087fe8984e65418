import ByzText

/// HTML or SVG. Interpolated strings are escaped, and their absolute paths are shortened.
struct Markup: ExpressibleByStringInterpolation, Equatable, Sendable {
  let text: String

  init(stringLiteral text: String) { self.text = text }
  init(stringInterpolation interpolation: Interpolation) { text = interpolation.text }

  struct Interpolation: StringInterpolationProtocol {
    fileprivate var text = ""

    init(literalCapacity: Int, interpolationCount: Int) { text.reserveCapacity(literalCapacity) }
    mutating func appendLiteral(_ literal: String) { text += literal }
    mutating func appendInterpolation(_ markup: Markup) { text += markup.text }
    mutating func appendInterpolation(_ parts: some Sequence<Markup>) { for part in parts { text += part.text } }
    mutating func appendInterpolation(_ number: Int) { text += number.description }
    /// A coordinate in a drawing, rounded to a tenth of a pixel.
    mutating func appendInterpolation(_ number: Double) { text += shortened(number) }
    mutating func appendInterpolation(_ foreign: String) {
      for character in foreign.sanitized(atMost: 10_000).withShortPaths.unicodeScalars {
        switch character {
        case "&": text += "&amp;"
        case "<": text += "&lt;"
        case ">": text += "&gt;"
        case "\"": text += "&quot;"
        case "'": text += "&#39;"
        default: text.unicodeScalars.append(character)
        }
      }
    }
  }
}

extension Sequence<Markup> {
  func joined(_ separator: String = "") -> Markup {
    Markup(stringLiteral: map(\.text).joined(separator: separator))
  }
}

private func shortened(_ number: Double) -> String {
  guard number.isFinite, abs(number) < 1e9 else { return "0" }
  let tenths = Int((number * 10).rounded())
  let whole = abs(tenths) / 10
  let rest = abs(tenths) % 10
  return (tenths < 0 ? "-" : "") + "\(whole)" + (rest == 0 ? "" : ".\(rest)")
}
