import ByzNumerics

/// Returns, in each coordinate, the mean of the median and of up to f values on each side of it.
///
/// Servers apply it to each other's models in a *gather*, the round that pulls these models together.
/// The f lowest and the f highest values never count, so the result is between honest values.
///
/// The plain median need not bring servers closer. Let four honest servers have the values 0, 0, 3 and 3:
///
/// | receivers | the Byzantine server sends | median | widened median |
/// | --- | --- | --- | --- |
/// | the two with 0 | -100 | 0 | 1 |
/// | the two with 3 | 100 | 3 | 2 |
///
/// ByzSGD (PODC 2020) escapes this by assuming that each server hears a random quorum. Here servers wait a little, and
/// usually hear all. The widened median then contracts without any luck: f values can shift the window of ranks by at
/// most f ranks, and with n >= 3f + 1 it has more than f. Dolev et al., "Reaching Approximate Agreement in the
/// Presence of Faults" (JACM 1986), average trimmed values for the same reason.
///
/// For f = 0, and for at most 2f + 2 inputs, this is the plain median.
///
/// - Parameters:
///   - inputs: at least one finite vector, all of one length.
///   - f: how many of them may be Byzantine.
///   - threads: the maximum number of threads, which does not affect the result.
/// - Returns: a vector as long as the inputs.
public func widenedMedian(of inputs: [Vector], tolerating f: Int, threads: Int = 1) -> Vector {
  let belowMedian = (inputs.count - 1) / 2
  let dropped = max(f, belowMedian - f)
  // Servers that agree have equal models. The result is then that very vector, whose hash and memory are known.
  let needed = inputs.count - min(dropped, belowMedian)
  if let common = inputs.first(where: { one in inputs.count { $0 == one } >= needed }) { return common.decoded }
  guard dropped < belowMedian else { return coordinatewiseMedian(of: inputs, threads: threads) }
  return sortedFold(.middle, dropping: dropped, of: inputs, threads: threads)
}
