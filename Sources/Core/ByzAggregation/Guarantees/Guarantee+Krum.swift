extension Guarantee {
  /// The guarantee of averaging the `selected` inputs with the smallest scores of ``Krum``. That rule and
  /// ``MultiKrum`` have the proofs.
  static func ofKrum(inputs count: Int, tolerating f: Int, selecting selected: Int) -> Guarantee {
    // Of a selected input and the c neighbours in its score, at least t are honest. m inputs are selected.
    let h = Double(count - f)
    let c = Double(count - f - 2)
    let t = Double(count - 2 * f - 1)
    let m = Double(selected)
    let offset = ((h - t) / t).squareRoot()
    // Bounds each selected input by its score. These bounds are the smaller ones if few inputs are selected.
    let lambda = (c / t).squareRoot() + (h - t) / h
    let root = (2 * c * h / ((h - 1) * t)).squareRoot() + offset
    // Bounds only the b selected Byzantine inputs by their scores, and the honest ones together by how few are not
    // selected.
    let cases = (0...min(f, selected)).map { byzantine in
      let b = Double(byzantine)
      let unselected = h - m + b
      let each = (c * h * (1 + h / unselected) / ((h - 1) * t)).squareRoot() + offset
      let honest = (m - b) * unselected
      return (lambda: (b * lambda + honest / h) / m, root: (b * each + honest.squareRoot()) / m)
    }
    let smallest = min(root, cases.map(\.root).reduce(0, max))
    return .derived(
      inputs: count, tolerating: f, lambda: min(lambda, cases.map(\.lambda).reduce(0, max)), kappa: smallest * smallest,
      remark: selected == 1 ? "it returns one input with all its noise" : "it averages \(selected) inputs")
  }
}
