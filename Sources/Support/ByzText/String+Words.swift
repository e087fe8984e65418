extension String {
  /// The words of each line, whatever spaces, line ends or byte order mark an editor or a mail program has added.
  package var wordsByLine: [[String]] {
    split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map { line in
      line.split { $0.isWhitespace || $0 == "\u{FEFF}" }.map(String.init)
    }
  }
}
