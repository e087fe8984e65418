import ArgumentParser
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

struct PackCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "pack", abstract: "Archive a run's files for sharing with other sites.",
    discussion: """
      A run directory is private: it contains your program's output, exceptions and files. Send partners this archive \
      instead, which they unpack for \(executableName) collect:

        \(executableName) pack runs/joint beta.tar

      The archive contains your nodes' protocol records and checkpoints, your workers' training losses, and your \
      servers' test metrics.
      """)

  @OptionGroup var run: RunArgument

  @Argument(help: "The archive to write, NAME.tar or NAME.tar.gz.", completion: .file())
  var archive: String

  func perform() throws -> Int32 {
    try require([".tar", ".tar.gz"].contains(where: archive.hasSuffix), "\(archive): must end in .tar or .tar.gz")
    let directory = RunDirectory(path: RunDirectory.absolute(run.run))
    let files = directory.shareableFiles
    try require(!files.isEmpty, "\(run.run) has no files of nodes; name a run directory")
    let target = RunDirectory.absolute(archive)
    let options = ["--create", "--auto-compress", "--owner=0", "--group=0", "--file=\(target)"]
    let tar = try ChildProcess.run(["tar"] + options + ["--directory=\(directory.path)"] + files)
    // Status 1 says that a running node has changed a file.
    guard [.exited(0), .exited(1)].contains(tar.exitReason) else {
      unlink(target)
      throw Failure(description: "cannot write \(archive): \(tar.errors)")
    }
    return try finish(printing: "\(archive): \(files.count) files, without logs, validations or the program's files\n")
  }
}
