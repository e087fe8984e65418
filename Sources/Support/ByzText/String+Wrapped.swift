extension String {
  /// This paragraph in lines of at most `width` characters. A word that is longer than a line is not broken, so
  /// that links and paths stay usable.
  ///
  /// - Parameters:
  ///   - first: the beginning of the first line.
  ///   - indentation: the number of spaces before all other lines; by default the length of `first`.
  package func wrapped(to width: Int, after first: String = "", indentation: Int? = nil) -> String {
    let words = split(separator: " ")
    var lines = [first + (words.first ?? "")]
    for word in words.dropFirst() {
      if lines[lines.count - 1].count + 1 + word.count <= width {
        lines[lines.count - 1] += " \(word)"
      } else {
        lines.append(String(repeating: " ", count: indentation ?? first.count) + word)
      }
    }
    return lines.joined(separator: "\n")
  }
}
