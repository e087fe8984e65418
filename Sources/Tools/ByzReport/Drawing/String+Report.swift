import Foundation

extension String {
  /// A message of the terminal with a capital and a full stop. A name at its start, such as `worker-1`, is kept.
  var asSentence: String {
    let beginsWithWord = prefix { $0 != " " }.allSatisfy(\.isLetter)
    return (beginsWithWord ? prefix(1).uppercased() + dropFirst() : self) + (hasSuffix(".") ? "" : ".")
  }

  /// This text with only the last name of each absolute path, as in `.../mnist`. Reports are passed on, and
  /// directories reveal the names of users and projects.
  var withShortPaths: String {
    guard utf8.contains(UInt8(ascii: "/")) else { return self }
    // Only where a quote or a colon ends the path can it contain spaces.
    let delimited = #"(?<=["']|python:)/[^"':]+/(?=[^"':])"#
    let plain = #"(?<=^|[\s(\[=:]|ipc://)/[^/\s"',][^\s"',]*/(?=[^\s"',])"#
    // The alphabet of keys has slashes, too.
    let outsideKeys = #"(?=/)(?<!public_key: \S{0,60})"#
    return replacingOccurrences(of: "\(outsideKeys)(\(delimited)|\(plain))", with: ".../", options: .regularExpression)
  }
}
