import ByzModels
import ByzNumerics
import ByzProtocol
import Dispatch

/// Computes the workers' gradients, on other threads if that is faster. The run waits for a gradient only when it is
/// due, so the number of threads does not change the results.
struct Gradients {
  final class Promise: @unchecked Sendable {  // Safe: the sample is written before the signal and read after.
    private let isReady = DispatchSemaphore(value: 0)
    private var sample: Result<GradientSample, any Error>?

    fileprivate func fulfill(_ compute: () throws -> GradientSample) {
      sample = Result(catching: compute)
      isReady.signal()
    }

    /// - Precondition: this is the first call.
    func wait() throws -> GradientSample {
      isReady.wait()
      guard let sample else { preconditionFailure("the sample is stored before the signal") }
      return try sample.get()
    }
  }

  private struct Source: @unchecked Sendable {  // Safe: it is used on one queue alone.
    let source: any GradientSource
  }

  private var sources: [Int: Source] = [:]
  private let queues: [DispatchQueue]
  private let needNorms: Bool

  /// - Parameters:
  ///   - threads: with 0, gradients are computed immediately.
  ///   - needNorms: whether workers use norms of gradients. They are computed while the gradient is in the cache.
  init(threads: Int, needNorms: Bool) {
    queues = (0..<threads).map { DispatchQueue(label: "gradients-\($0)") }
    self.needNorms = needNorms
  }

  mutating func add(_ source: any GradientSource, of node: Int) { sources[node] = Source(source: source) }

  func compute(of node: Int, at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?)
    -> Promise?
  {
    guard let source = sources[node] else { return nil }
    let promise = Promise()
    let compute: @Sendable () -> Void = { [needNorms] in
      promise.fulfill {
        let sample = try source.source.gradient(
          at: parameters, step: step, draw: draw, poison: poison, work: work)
        if needNorms { _ = sample.gradient.norm }
        return sample
      }
    }
    perform(for: node, compute)
    return promise
  }

  func adjustLabels(of node: Int, to reference: ClassShares) {
    guard let source = sources[node] else { return }
    perform(for: node) { source.source.labels?.adjust(to: reference) }
  }

  private func perform(for node: Int, _ work: @escaping @Sendable () -> Void) {
    if queues.isEmpty { work() } else { queues[node % queues.count].async(execute: work) }
  }

  /// Waits until no thread computes a gradient any more.
  func drain() {
    for queue in queues { queue.sync {} }
  }
}
