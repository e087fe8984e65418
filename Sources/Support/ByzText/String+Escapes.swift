extension String {
  /// With escapes for line breaks, and for the backslash that begins them.
  package var asOneLine: String {
    escaping { $0 == "\n" ? #"\n"# : $0 == "\r" ? #"\r"# : $0 == "\\" ? #"\\"# : nil }
  }

  /// Replaces each scalar for which `escape` returns a text.
  func escaping(_ escape: (Unicode.Scalar) -> String?) -> String {
    guard unicodeScalars.contains(where: { escape($0) != nil }) else { return self }
    return unicodeScalars.map { escape($0) ?? String($0) }.joined()
  }
}
