/// Exponential and logarithm with equal bits on every platform, because they only use operations that IEEE 754 rounds
/// in one way.
///
/// Both separate a power of two, and add up a power series for the rest (Muller, "Elementary Functions: Algorithms and
/// Implementation", 3rd edition 2016, chapters 4 and 11). Errors are a few units in the last place.
enum ElementaryFunctions {
  /// The leading 32 bits of ln 2, whose product with an exponent is exact, and the rest (Cody and Waite).
  private static let ln2 = (high: 0x1.62e42feep-1, low: 0x1.a39ef35793c76p-33)
  private static let squareRootOf2 = 0x1.6a09e667f3bcdp0

  /// e to the power of `x`.
  static func exp(_ x: Double) -> Double {
    // Outside this range, the result is infinite or 0. Inside, the scaling at the end decides.
    guard x <= 710 else { return x.isNaN ? x : .infinity }
    guard x >= -746 else { return 0 }
    // x = exponent * ln 2 + rest, |rest| <= 0.347. Converts instead of rounding, because rounding functions may come
    // from a library.
    let exponent = Int(x * 0x1.71547652b82fep0 + (x < 0 ? -0.5 : 0.5))
    let rest = x - Double(exponent) * ln2.high - Double(exponent) * ln2.low
    // The sum of rest^n / n! up to n = 14, by Horner's rule. The remainder is below 2^-60.
    var sum = 1.0
    for n in stride(from: 14, through: 1, by: -1) { sum = 1 + sum * rest / Double(n) }
    return Double(sign: .plus, exponent: exponent, significand: sum)
  }

  /// The natural logarithm of `x`: minus infinity for 0, NaN for negative numbers.
  static func log(_ x: Double) -> Double {
    guard x > 0, x < .infinity else { return x == 0 ? -.infinity : x > 0 ? x : .nan }
    // x = significand * 2^exponent with the significand between sqrt(1/2) and sqrt(2).
    let isUpper = x.significand > squareRootOf2
    let significand = isUpper ? x.significand / 2 : x.significand
    let exponent = Double(Int(x.exponent) + (isUpper ? 1 : 0))
    // log m = 2 artanh s = 2 (s + s^3/3 + s^5/5 + ...) with |s| <= 0.172; the remainder is below 2^-62.
    let s = (significand - 1) / (significand + 1)
    let square = s * s
    var sum = 0.0
    for n in stride(from: 23, through: 3, by: -2) { sum = (sum + 1 / Double(n)) * square }
    return exponent * ln2.high + (2 * s + (2 * s * sum + exponent * ln2.low))
  }

  /// log(1 + exp(x)), the logistic loss of the margin -x, without overflow or loss of small results.
  static func softplus(_ x: Double) -> Double { max(x, 0) + log(onePlus: exp(-abs(x))) }

  /// log(1 + x) for x from 0 to 1, corrected for the rounding of 1 + x (Goldberg, "What Every Computer Scientist Should
  /// Know About Floating-Point Arithmetic", ACM Computing Surveys 23(1), 1991, theorem 4).
  private static func log(onePlus x: Double) -> Double {
    let sum = 1 + x
    return sum == 1 ? x : log(sum) * x / (sum - 1)
  }
}
