/// The MNIST database of handwritten digits in its four original files, gzipped or not.
enum MNIST {
  enum Split: String, CaseIterable, Sendable {
    /// 60,000 images, which are divided among the workers.
    case training = "train"
    /// 10,000 images, on which servers evaluate models.
    case test = "t10k"

    fileprivate var imagesName: String { "\(rawValue)-images-idx3-ubyte" }
    fileprivate var labelsName: String { "\(rawValue)-labels-idx1-ubyte" }
  }

  static let classes = 10
  /// These tell the original from other data sets with the same names of files.
  static let firstTrainingLabels: [UInt8] = [5, 0, 4, 1, 9, 2, 1, 3, 1, 4]

  /// The names of the files that do not exist in `directory`, with or without `.gz`.
  static func missingFiles(in directory: String, splits: [Split] = Split.allCases) -> [String] {
    splits.flatMap { [$0.imagesName, $0.labelsName] }.filter { existingPath(of: $0, in: directory) == nil }
  }

  static func labels(of split: Split, in directory: String) throws(DatasetError) -> [UInt8] {
    try read(open(split, in: directory).labels)
  }

  private static func read(_ labels: IDXFile) throws(DatasetError) -> [UInt8] {
    let all = try labels.readRecords()
    if let index = all.firstIndex(where: { $0 >= classes }) {
      throw labels.file.error("has the label \(all[index]) at index \(index); labels are 0 to \(classes - 1)")
    }
    return all
  }

  /// Reads a part of the database.
  ///
  /// - Parameters:
  ///   - split: training or test images.
  ///   - directory: the directory of the files.
  ///   - indices: the images to load, in any order; nil for all. Only these use memory. The result has the order of the
  ///     file.
  /// - Throws: a `DatasetError` if a file is missing, unreadable or invalid.
  static func load(_ split: Split, in directory: String, keeping indices: [Int]? = nil) throws(DatasetError) -> Dataset
  {
    let (images, labels) = try open(split, in: directory)
    var isKept = [Bool](repeating: indices == nil, count: images.count)
    for index in indices ?? [] {
      guard isKept.indices.contains(index) else {
        throw images.file.error("has no image \(index), only \(images.count) images")
      }
      isKept[index] = true
    }
    let allLabels = try read(labels)
    return Dataset(
      pixels: try images.readRecords(keeping: isKept), labels: zip(allLabels, isKept).filter(\.1).map(\.0),
      pixelsPerImage: images.recordSize)
  }

  private static func open(_ split: Split, in directory: String) throws(DatasetError) -> (
    images: IDXFile, labels: IDXFile
  ) {
    let images = try IDXFile(path: path(of: split.imagesName, in: directory), of: "images", recordShape: [28, 28])
    let labels = try IDXFile(path: path(of: split.labelsName, in: directory), of: "labels")
    guard images.count == labels.count else {
      throw labels.file.error("has \(labels.count) labels for the \(images.count) images of \(images.file.path)")
    }
    return (images, labels)
  }

  private static func path(of name: String, in directory: String) throws(DatasetError) -> String {
    guard let path = existingPath(of: name, in: directory) else {
      throw DatasetError(file: "\(directory)/\(name)", problem: "does not exist, with or without .gz")
    }
    return path
  }

  /// MNIST is distributed compressed, so that version comes first.
  private static func existingPath(of name: String, in directory: String) -> String? {
    ["\(directory)/\(name).gz", "\(directory)/\(name)"].first(where: GzipFile.exists)
  }
}
