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

/// The `fold` of `inputs`: for each coordinate, a mean of values that are chosen by their order. `dropped` values are
/// dropped at one or both ends. Up to `threads` threads compute it.
func sortedFold(_ fold: byz_fold, dropping dropped: Int, of inputs: [Vector], threads: Int) -> Vector {
  let (inputs, repeated) = SelectionNetwork.arranged(inputs)
  let network = SelectionNetwork(for: fold, dropping: dropped, of: inputs.count, repeated: repeated)
  return coordinatewise(inputs, threads: threads) { rows, length, result in
    network.withNetwork { network, room in
      byz_fold_sorted(byz_best_instructions(), fold, dropped, network, rows, rows.count, length, room, result)
    }
  }
}
