// Each rule has the proof of its bounds beside its `guarantee`. This comment has what the proofs share.
//
// SYMBOLS
//
// - x_1, ..., x_n: the inputs, which are vectors of d elements
// - f, h: the number of inputs that may be Byzantine, and h = n - f
// - F: the rule's result
// - S: any set of h inputs, since any could be the honest ones
// - m, D, V: the mean of S, its diameter, and its variance: the mean squared distance from m
// - Delta: sqrt(min(d, h - 1)), the factor that rules pay for treating each coordinate separately
//
// A rule has the coefficients lambda and kappa if, for every S,
//
//     |F - m| <= lambda D    and    |F - m|^2 <= kappa V
//
// CONVERSIONS
//
// Each of the two coefficients implies the other.
//
// 1. h^2 V is the sum of |x_i - x_j|^2 over the pairs of S, at most D^2 h (h - 1) / 2. So V <= D^2 (h - 1) / (2h), with
//    equality for a regular simplex. This turns kappa into lambda.
// 2. |x_i - x_j|^2 <= 2 |x_i - m|^2 + 2 |x_j - m|^2, so D^2 <= 2 h V. This turns lambda into kappa.
//
// THE LEAST POSSIBLE KAPPA
//
// No rule has a kappa below f / (n - 2f). To see that, let the inputs be n - f zeros and f ones.
//
// 1. With the zeros as S, V = 0. So F = 0.
// 2. With the ones and n - 2f zeros as S, m = f / h and V = f (n - 2f) / h^2. So kappa >= m^2 / V = f / (n - 2f).
//
// COORDINATES
//
// For a rule that treats each coordinate separately, a proof for d = 1 is enough.
//
// 1. Its kappa holds for every d, because squared errors and variances both add up over the coordinates.
// 2. Its lambda grows by the factor Delta. The squared diameter in one coordinate is at most D^2, and at most twice the
//    sum of the squared deviations there. So these squares add up to at most d D^2, and to at most 2 h V <= (h - 1)
//    D^2.
//
// SUBSETS
//
// Most proofs use the *subset lemma*, which says that a large part of S has nearly the mean of S. For
// any subset T of S with t vectors,
//
//     |mean of T - m|^2 <= V (h - t) / t    and    |mean of T - m| <= D (h - t) / h
//
// 1. Let a be the sum of x_i - m over T; over the rest it is -a. So |a|^2 is at most t times the sum of |x_i - m|^2
//    over T, and at most h - t times that over the rest. Hence h V >= |a|^2 (1 / t + 1 / (h - t)).
// 2. The second bound holds because mean of T - m = ((h - t) / h) (mean of T - mean of the rest), and these two means
//    are at most D apart.
//
// The first bound also holds in each direction alone, with the variance in that direction for V, and for weights
// instead of subsets.
//
// RULES WITHOUT A GUARANTEE
//
// If all honest inputs are equal, D and V are 0, so a rule with a lambda or a kappa must return that very input. These
// rules do not, as examples with n = 3 and f = 1 show:
//
// - average: the inputs 0, 0, 30 give 10.
// - cge, which drops the longest input: the inputs 10, 10, 0 give 5.
// - clip to a norm of 1, then a robust rule: the inputs 10, 10, 10 give 1.
// - centered-clipping with radius 1, one iteration from 0: the inputs 10, 10, 10 give 1.
//
// Centered clipping has a guarantee over many steps, if the radius fits the honest vectors' spread (Karimireddy, He and
// Jaggi, ICML 2021), and CGE if the workers' data are redundant (Gupta, Liu and Vaidya, 2020). For multi-bulyan nothing
// is proven here.
//
// PUBLISHED BOUNDS
//
// The papers are those of Farhadkhani et al. (ICML 2022), Allouah et al. (AISTATS 2023) and El-Mhamdi et al. (ICLR
// 2021).
//
// - The papers' kappas are larger for the trimmed mean, 6f/(n-2f) (1 + f/(n-2f)), and for the median and the geometric
//   median, 4 (1 + f/(n-2f))^2.
// - The lambda of MDA and of the trimmed mean in one dimension, and the kappa behind NNM and ARC, are the papers'.
// - El-Mhamdi et al. bound MDA's variance to norm by (n - f) / (sqrt(8) f), for independent honest vectors with the
//   expected value g and for F on average. Honest vectors with rare large deviations break this bound, because the
//   paper takes the expectation of a maximum for the maximum of expectations. Example: n = 50, f = 10, d = 1; honest
//   values are 0.0875 plus a little noise, and each is larger by 1 with probability 1/40. The variance to norm is 1.39,
//   below the paper's bound of 1.41. The Byzantine values are a little less than 1 below the others. Whenever a large
//   value is there, MDA chooses all 10 of them, so that the aggregate is negative on average
//   (`VarianceToNormTests.swift`).

extension Guarantee {
  /// Derives each coefficient from the other one, for n = `count` inputs with up to `f` Byzantine ones, and takes the
  /// smaller values.
  static func derived(
    inputs count: Int, tolerating f: Int, lambda: Double? = nil, kappa: Double? = nil, remark: String
  ) -> Guarantee {
    let h = Double(count - f)
    let fromKappa = kappa.map { ($0 * (h - 1) / (2 * h)).squareRoot() }
    let fromLambda = lambda.map { 2 * h * $0 * $0 }
    return Guarantee(
      lambda: [lambda, fromKappa].compactMap(\.self).min(), kappa: [kappa, fromLambda].compactMap(\.self).min(),
      remark: remark)
  }

  /// The guarantee of a rule that averages all inputs for f = 0.
  static let ofPlainAverage = Guarantee(lambda: 0, kappa: 0, remark: "with f = 0, it is the average of all inputs")

  /// The guarantee of averaging each coordinate's n - f values nearest to a centre. The centre is between honest values
  /// and has the coefficient `centreKappa` itself.
  static func ofNearest(inputs count: Int, tolerating f: Int, dimension: Int, centreKappa: Double) -> Guarantee {
    // The proof, for Meamed and Phocas, with k for `centreKappa`:
    //
    // Both average the h values nearest to a centre z, in each coordinate.
    //
    // 1. Pair the chosen values outside S with the values Q of S that were not chosen, at most f pairs. The chosen one
    //    is not further from z. So |F - m| <= (2 / h) times the sum of |x_i - z| over Q.
    // 2. For lambda, note that z lies between values of S, so |x_i - z| <= D.
    // 3. For kappa, note that the sum is at most sqrt(f h V) + f |z - m|, and at most sqrt(f h (V + |z - m|^2)), where
    //    |z - m|^2 <= k V.
    let h = Double(count - f)
    let byzantine = Double(f)
    let root = 1 + (byzantine * centreKappa / h).squareRoot()
    let factor = dimensionFactor(inputs: count, tolerating: f, dimension: dimension)
    return .derived(
      inputs: count, tolerating: f, lambda: 2 * byzantine / h * factor,
      kappa: 4 * byzantine / h * min(root * root, 1 + centreKappa),
      remark: "it averages n - f values of every coordinate")
  }

  /// The factor by which the coefficient lambda for one coordinate grows for d = `dimension` coordinates: min(sqrt(d),
  /// sqrt(n - f - 1)).
  ///
  /// The diameter D_k in coordinate k is at most D. D_k^2 is at most twice the sum of the squared deviations in
  /// coordinate k. Over all coordinates, these sums add up to h V <= D^2 (h - 1) / 2.
  static func dimensionFactor(inputs count: Int, tolerating f: Int, dimension: Int) -> Double {
    Double(min(dimension, max(1, count - f - 1))).squareRoot()
  }
}
