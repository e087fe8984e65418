import ByzNumerics
import CKernels

/// The inputs of the previous aggregation, which those of the next one judge.
struct PreviousInputs: Sendable {
  /// By sender.
  var inputs: [Int: Vector] = [:]
  /// By sender: the m of Nesterov's form, whose input is g + beta m. Empty for other forms, in which m is the input.
  private(set) var momentums: [Int: Vector] = [:]
  /// Their step; nil if the caller does not number its rounds.
  private(set) var step: Int?
  /// The f with which they were aggregated. It falls when a sender is convicted.
  private(set) var tolerated = 0

  /// Whether these are the inputs just before an aggregation in `context`. They are not if a server has skipped or
  /// repeated a step.
  func precede(_ context: AggregationContext) -> Bool { step.map { $0 + 1 } == context.run?.step }

  /// What follows these inputs after an aggregation of `next`.
  func followed(by next: [Vector], of senders: [Int], f: Int, in context: AggregationContext) -> PreviousInputs {
    var result = PreviousInputs(step: context.run?.step, tolerated: f)
    for (sender, input) in zip(senders, next) {
      result.inputs[sender] = input
      guard context.run?.isNesterov == true else { continue }
      // An unknown m is about the input, and the error of that guess more than halves in each step.
      let known = (precede(context) ? momentums[sender] : nil) ?? input
      let weights = [1, context.momentum].map { $0 / (1 + context.momentum) }
      result.momentums[sender] = combination(of: [input, known], weights: weights, threads: context.threads)
    }
    return result
  }

  /// Lets the senders of `next` judge these inputs by their new gradients.
  ///
  /// The gradient in a momentum is known only with the previous momentum, so a worker that has missed a step is no
  /// juror.
  func submit(to standing: inout Standing, _ next: [Vector], of senders: [Int], f: Int, in context: AggregationContext)
  {
    // With a lower f, the last opinions of a convicted juror would decide the scores of its accomplices.
    if f < tolerated { standing.dismissJurors(otherThan: senders) }
    guard precede(context), !inputs.isEmpty else { return }
    let judged = inputs.sorted { $0.key < $1.key }
    let isNesterov = context.run?.isNesterov == true
    let factor = isNesterov ? context.momentum * context.momentum : context.momentum
    let vectors = judged.map(\.value) + next + (isNesterov ? judged.map { momentums[$0.key] ?? $0.value } : [])
    let firstMomentum = isNesterov ? judged.count + next.count : 0
    // For each juror: its input and its previous momentum in `vectors`.
    let jurors = senders.enumerated().compactMap { index, sender -> (id: Int, input: Int, momentum: Int)? in
      let previous = judged.firstIndex { $0.key == sender } ?? (factor == 0 ? 0 : nil)
      return previous.map { (sender, judged.count + index, firstMomentum + $0) }
    }
    guard !jurors.isEmpty else { return }
    let helps = CoordinateChunks.sums(over: vectors, count: jurors.count * judged.count, threads: context.threads) {
      rows, length, sums in
      let size = (jurors.count + judged.count) * byz_distance_block * MemoryLayout<Double>.stride
      withUnsafeTemporaryAllocation(byteCount: size, alignment: 64) { scratch in
        byz_helps(
          byz_best_instructions(), jurors.map { rows[$0.input] }, jurors.map { rows[$0.momentum] }, Float(factor),
          jurors.count, rows, judged.count, length, scratch.baseAddress?.assumingMemoryBound(to: Double.self), sums)
      }
    }
    let rows = jurors.indices.map { Array(helps[$0 * judged.count..<($0 + 1) * judged.count]) }
    standing.judge(judged.map(\.key), by: jurors.map(\.id), helps: rows, tolerating: f)
  }
}
