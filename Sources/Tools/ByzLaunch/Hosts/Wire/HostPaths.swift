import Foundation

/// The paths on a host that a launcher must know, too.
enum HostPaths {
  /// The copies of the files of the user's program, relative to the run's directory.
  static let programFiles = "files"
  /// Has archives of this program at a launcher, and unpacked ones on a host. Relative to the home directory.
  static let cacheInHome = ".cache/byzsgd"

  /// `cacheInHome` of this user.
  static var cache: URL {
    URL(filePath: ProcessInfo.processInfo.environment["HOME"] ?? NSHomeDirectory()).appending(path: cacheInHome)
  }
}
