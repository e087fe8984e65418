import CDNNL
import Glibc

/// A row-major matrix of floats in memory that the caller owns.
struct Matrix {
  let elements: UnsafeMutablePointer<Float>
  let rows, columns: Int
  /// Whether the memory is column-major instead.
  let isTransposed: Bool

  init(_ elements: UnsafeMutablePointer<Float>, rows: Int, columns: Int, isTransposed: Bool = false) {
    self.elements = elements
    self.rows = rows
    self.columns = columns
    self.isTransposed = isTransposed
  }

  var count: Int { rows * columns }

  var transposed: Matrix { Matrix(elements, rows: columns, columns: rows, isTransposed: !isTransposed) }

  func row(_ index: Int) -> UnsafeMutableBufferPointer<Float> {
    UnsafeMutableBufferPointer(start: elements + index * columns, count: columns)
  }

  /// Sets this matrix to the product of two others, which must not share its memory.
  func setProduct(_ left: Matrix, _ right: Matrix) {
    // OpenMP, which oneDNN uses, stores this number for each thread.
    omp_set_num_threads(1)
    let status = dnnl_sgemm(
      left.letter, right.letter, Int64(rows), Int64(columns), Int64(left.columns), 1, left.elements, left.stride,
      right.elements, right.stride, 0, elements, stride)
    precondition(status == dnnl_success, "oneDNN's matrix product failed with status \(status.rawValue)")
  }

  private var letter: CChar { CChar(UInt8(ascii: isTransposed ? "T" : "N")) }
  private var stride: Int64 { Int64(isTransposed ? rows : columns) }

  /// Adds `bias` to every row. With `rectifying`, negative sums become 0.
  func add(_ bias: UnsafePointer<Float>, rectifying: Bool) {
    for row in 0..<rows {
      let row = elements + row * columns
      for column in 0..<columns {
        let sum = row[column] + bias[column]
        row[column] = rectifying && sum < 0 ? 0 : sum
      }
    }
  }

  func sumRows(into sums: UnsafeMutablePointer<Float>) {
    sums.update(repeating: 0, count: columns)
    for row in 0..<rows {
      let row = elements + row * columns
      for column in 0..<columns { sums[column] += row[column] }
    }
  }
}

/// The softmax of a row of outputs, in f64.
struct Softmax {
  let largest: Float
  private let sum: Double

  init(_ outputs: UnsafeMutableBufferPointer<Float>) {
    let largest = outputs.max() ?? 0
    self.largest = largest
    sum = outputs.reduce(0) { $0 + exp(Double($1) - Double(largest)) }
  }

  func probability(of output: Float) -> Double { exp(Double(output) - Double(largest)) / sum }

  func loss(of output: Float) -> Double { log(sum) - (Double(output) - Double(largest)) }
}
