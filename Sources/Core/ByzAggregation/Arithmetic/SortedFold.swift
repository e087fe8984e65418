import ByzNumerics
import CKernels

extension SelectionNetwork {
  /// The network that `fold` needs for `count` values, of which `dropped` are dropped at one or both ends. Up to
  /// `byz_register_rows` values are sorted in registers, without a network.
  init(for fold: byz_fold, dropping dropped: Int, of count: Int, repeated: Int = 0) {
    let unread = fold == .middle ? dropped : 0
    self.init(count: count, ranks: count <= byz_register_rows ? nil : unread...count - 1 - unread, repeated: repeated)
  }
}

/// Sorts the values of each coordinate, and averages those that `fold` chooses, on up to `threads` threads.
///
/// - `.middle` drops `dropped` values at each end, which gives the trimmed mean.
/// - `.around_median` drops the `dropped` values furthest from the median.
/// - `.around_middle` drops the `dropped` values furthest from the trimmed mean.
func sortedFold(_ fold: byz_fold, dropping dropped: Int, of inputs: [Vector], threads: Int) -> Vector {
  let (inputs, repeated) = SelectionNetwork.arranged(inputs)
  let network = SelectionNetwork(for: fold, dropping: dropped, of: inputs.count, repeated: repeated)
  return coordinatewise(inputs, threads: threads) { rows, length, result in
    network.withNetwork { network, scratch in
      byz_fold_sorted(byz_best_instructions(), fold, dropped, network, rows, rows.count, length, scratch, result)
    }
  }
}
