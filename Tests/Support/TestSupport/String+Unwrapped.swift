import Foundation

extension String {
  /// The text of a run's summary, with each wrapped sentence on one line again.
  package var unwrapped: String { replacingOccurrences(of: "\n    ", with: " ") }
}
