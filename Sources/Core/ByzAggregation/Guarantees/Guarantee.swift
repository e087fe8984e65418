/// Proven bounds on how far Byzantine inputs can move a rule's result from the mean of the honest inputs, in one
/// aggregation.
///
/// The bounds hold for given numbers of inputs (n), Byzantine inputs (f) and elements. In their definitions, F is the
/// rule, x_i are its inputs, and |.| is the Euclidean norm. The coefficients have no unit, and smaller ones are better.
/// A coefficient is nil if none is proven; possibly none exists.
public struct Guarantee: Hashable, Sendable {
  /// The coefficient lambda of (f, lambda)-resilient averaging: for every set S of n - f inputs,
  /// |F(x_1, ..., x_n) - mean of S| <= lambda max |x_i - x_j| over i, j in S.
  ///
  /// Farhadkhani et al., "Byzantine Machine Learning Made Easy by Resilient Averaging of Momentums" (RESAM), ICML 2022,
  /// arXiv 2205.12173, definition 1.
  public var lambda: Double?

  /// The coefficient kappa of (f, kappa)-robustness: for every set S of n - f inputs,
  /// |F(x_1, ..., x_n) - mean of S|^2 <= kappa times the mean of |x_i - mean of S|^2 over i in S.
  ///
  /// Allouah et al., "Fixing by Mixing: A Recipe for Optimal Byzantine ML under Heterogeneity", AISTATS 2023,
  /// arXiv 2302.01772, definition 2.
  public var kappa: Double?

  /// What the bounds depend on, or an example of why there are none. A sentence without a full stop.
  public var remark: String

  /// Stores the coefficients as given, without deriving one from the other.
  ///
  /// - Parameters:
  ///   - lambda: the bound on the error, relative to the honest inputs' diameter; nil if none is proven.
  ///   - kappa: the bound on the squared error, relative to the honest inputs' variance; nil if none is proven.
  ///   - remark: what the bounds depend on, or why there are none, as a sentence without a full stop.
  public init(lambda: Double? = nil, kappa: Double? = nil, remark: String) {
    self.lambda = lambda
    self.kappa = kappa
    self.remark = remark
  }

  /// The bound on the honest vectors' standard deviation, divided by the norm of their mean. Below it, the aggregate
  /// points less than 90 degrees away from that mean. Infinite if any deviation is permitted.
  ///
  /// Mean and standard deviation are those of all `honest` vectors. Only `arriving` of them are certain to be among the
  /// inputs. The bound holds for any choice of these, since an attacker that controls delays can choose them.
  ///
  /// The ratio is that of El-Mhamdi, Guerraoui and Rouault, "Distributed Momentum for Byzantine-resilient Stochastic
  /// Gradient Descent", ICLR 2021, section 2.2.
  package func varianceToNorm(of honest: Int, arriving: Int) -> Double? {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // Let M be the mean of all H honest vectors, and s^2 their variance. Let S be h of them that arrive, and
    // a = |m - M|.
    //
    // 1. The mean of the other H - h is a h / (H - h) away from M. So H s^2 >= h V + h a^2 + h^2 a^2 / (H - h), which
    //    is V + a^2 H / (H - h) <= s^2 H / h.
    // 2. By Cauchy and Schwarz (for H = h, a = 0)
    //
    //        |F - M|^2 <= (sqrt(kappa V) + a)^2 <= (kappa + (H - h) / H) (V + a^2 H / (H - h))
    //                  <= ((kappa + 1) H / h - 1) s^2
    //
    // 3. If the last expression is below |M|^2, F is nearer to M than 0 is, and so less than 90 degrees away from it.
    kappa.map { 1 / (($0 + 1) * Double(honest) / Double(arriving) - 1).squareRoot() }
  }
}
