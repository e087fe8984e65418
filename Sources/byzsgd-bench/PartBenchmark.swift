import ByzAggregation
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzTopology
import ByzTransport

package struct PartBenchmark {
  let name: String
  package let run: (_ seconds: Double, _ isInterrupted: () -> Bool) throws -> Comparison
}

extension PartBenchmark {
  /// Measures a call, alternately with a reference.
  ///
  /// - Parameters:
  ///   - bytes: the size of the input.
  ///   - reference: what the second call does; nil if there is none.
  ///   - prepare: creates the calls just before the measurement.
  private init(
    _ name: String, bytes: Int, beside reference: String? = nil,
    _ prepare: @escaping () throws -> [() throws -> Void]
  ) {
    self.init(name: name) { seconds, isInterrupted in
      let timings = try Timing.compare(for: seconds, unless: isInterrupted, prepare())
      return Comparison(name, bytes: bytes, timings[0], beside: reference, timings.dropFirst().first)
    }
  }

  /// Computations on vectors, compared with copying their inputs.
  static func kernels(of topology: Topology) -> [PartBenchmark] {
    let servers = topology.quorums.servers
    let workers = topology.quorums.workers
    let dimension = topology.model.dimension
    var estimator = MomentumEstimator(topology.protocolConfiguration.training)
    func kernel(_ name: String, of inputs: Int, _ compute: @escaping ([Vector]) -> Void) -> PartBenchmark {
      PartBenchmark(name, bytes: 4 * inputs * dimension, beside: "copying what goes in") {
        let vectors = (0..<inputs).map { drawnVector($0, dimension: dimension) }
        let room = CopyBuffer(for: vectors)
        return [{ compute(vectors.map(unknown)) }, { room.copy(vectors) }]
      }
    }
    return [
      kernel("median of \(servers.count) models", of: servers.count) { keep(coordinatewiseMedian(of: $0)) },
      kernel("\(topology.aggregation) of \(workers.count) momentums, f = \(workers.byzantine)", of: workers.count) {
        keep(topology.rule.aggregate($0, tolerating: workers.byzantine).vector)
      },
      kernel("whether a vector is finite", of: 1) { keep($0[0].isFinite) },
      kernel("momentum of a gradient", of: 2) { keep(estimator.update(gradient: $0[0], at: $0[1])) },
      kernel("update of a model", of: 2) { keep($0[0].adding(-0.1, times: $0[1])) },
    ]
  }

  /// Encoding and decoding a message with a vector, compared with copying the vector. The cost should not depend on the
  /// vector's length.
  static func codec(of topology: Topology) -> PartBenchmark {
    let dimension = topology.model.dimension
    return PartBenchmark(
      "header of a vector, written and read", bytes: 4 * dimension, beside: "copying the vector"
    ) {
      let writing = topology.codec(of: topology.quorums.workerIDs[0])
      let reading = topology.codec(of: topology.quorums.serverIDs[0])
      let vector = drawnVector(0, dimension: dimension)
      let message = Message.vector(.momentum, step: 0, vector)
      let room = CopyBuffer(for: [vector])
      func writeAndRead() throws {
        try vector.withUnsafeBufferPointer { elements in
          try writing.header(of: message).withUnsafeBytes { header in
            keep(try reading.decode([header, UnsafeRawBufferPointer(elements)], owner: vector))
          }
        }
      }
      return [writeAndRead, { room.copy([vector]) }]
    }
  }

  package static func gradient(of topology: Topology) -> PartBenchmark {
    PartBenchmark("a gradient", bytes: 4 * topology.model.dimension) {
      let source = try topology.gradientSource(of: topology.quorums.workerIDs[0])
      let parameters = try topology.model.initialParameters(seed: topology.seed)
      var step = 0
      func compute() throws {
        keep(try source.gradient(at: parameters, step: step, draw: 0))
        step += 1
      }
      return [compute]
    }
  }
}

/// The same vector without its cached norm and finiteness.
private func unknown(_ vector: Vector) -> Vector {
  vector.withUnsafeBufferPointer { elements in
    elements.baseAddress.map { Vector(borrowing: $0, count: vector.count, owner: vector) } ?? vector
  }
}

func drawnVector(_ index: Int, dimension: Int) -> Vector {
  var generator = SeededGenerator(seed: 1, path: [UInt64(index)])
  return Vector((0..<dimension).map { _ in generator.normal() })
}

/// Prevents the compiler from removing the computation of `value`.
@inline(never)
package func keep(_ value: some Any) { withExtendedLifetime(value) {} }
