import ByzNumerics
import CKernels

/// The combination w_1 x_1 + ... + w_n x_n, computed in f64 and rounded to f32 once. The weights of an average must add
/// up to 1.
///
/// Inputs with weight 0 are not read. At least one weight must not be 0.
func combination(of inputs: [Vector], weights: [Double], threads: Int) -> Vector {
  precondition(inputs.count == weights.count, "\(inputs.count) inputs need as many weights, not \(weights.count)")
  let used = inputs.indices.filter { weights[$0] != 0 }
  let usedWeights = used.map { weights[$0] }
  precondition(!used.isEmpty, "a combination needs a nonzero weight")
  return coordinatewise(used.map { inputs[$0] }, threads: threads) { rows, length, result in
    byz_combine(byz_best_instructions(), rows, usedWeights, rows.count, length, result)
  }
}

/// The squared distances of all inputs from their combination with these `weights`, or from zero if `weights` is nil.
///
/// Takes O(n d) time and one pass over the inputs, because the combination is never stored or rounded to f32. Distances
/// are sums of squared differences, so inputs of 1e30 do not affect the precision of other distances.
func squaredDistances(of inputs: [Vector], fromCombination weights: [Double]?, threads: Int) -> [Double] {
  precondition(weights == nil || inputs.count == weights?.count, "\(inputs.count) inputs need as many weights")
  let count = inputs.count
  return CoordinateChunks.sums(over: inputs, count: count, threads: threads) { rows, length, squares in
    byz_squared_distances_to_combination(byz_best_instructions(), rows, weights, count, length, squares)
  }
}

func squaredNorms(of inputs: [Vector], threads: Int) -> [Double] {
  squaredDistances(of: inputs, fromCombination: nil, threads: threads)
}

/// `input` times `factor`, computed in f64 and rounded to f32 once.
func scaled(_ input: Vector, by factor: Double, threads: Int) -> Vector {
  coordinatewise([input], threads: threads) { rows, length, result in
    byz_scale(byz_best_instructions(), factor, rows[0], length, result)
  }
}
