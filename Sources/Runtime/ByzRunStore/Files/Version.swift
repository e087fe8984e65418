/// The version of the program.
package enum Version {
  /// From the file `VERSION` of the Python package, which gives the wheel its version, too.
  package static let current = String(decoding: PackageResources.VERSION.prefix { $0 != 10 }, as: UTF8.self)
}
