// ByzSGD is the library that other packages import. A user conforms to `TrainableModel`, and then either calls
// `simulate`, or declares a `FederatedApp`, which is an executable with all commands of byzsgd.
//
// This module adds only a check of gradients and a loader of exported files to these. It re-exports the modules that
// declare the model's protocol and the aggregation rules, in which all else has at most `package` access. A
// `FederatedApp` owns its process. `simulate` is a guest in the caller's: it handles no signals, and starts no
// processes.

@_exported import ByzAggregation
import ByzCommands
@_exported import ByzModels
@_exported import ByzNumerics
import ByzSystem
@_exported import ByzText
import Foundation

/// An executable that has the commands of `byzsgd`, and can train your model with them.
///
/// ```swift
/// @main struct App: FederatedApp {
///   static let model = Houses()
/// }
/// ```
///
/// Each node of a run is a process of this executable, and so is the helper that holds its links. Load data in the
/// model's methods, not in its initializer, which runs in all of these processes.
///
/// > Warning: Your code runs in the node's process, with access to its keys. It has no sandbox, and the hash that sites
/// > compare does not cover it. Each site should read the source, and build the executable itself.
public protocol FederatedApp {
  /// The type of your model.
  associatedtype Model: TrainableModel

  /// The model that topologies can name in `model.swift`.
  @MainActor static var model: Model { get }
}

extension FederatedApp {
  /// Runs the command that the arguments of this process name, and exits with its status.
  ///
  /// If the model's name, version or tensors are invalid, it prints the reason, and exits with status 64.
  @MainActor public static func main() {
    let model = model
    do {
      executableName = try URL(filePath: runningProgram()).lastPathComponent
      try SwiftModel.validate(model)
    } catch {
      note("\(executableName): \(error.inWords)")
      exit(ExitStatus.usage)
    }
    SwiftModel.compiled = model
    RootCommand.main()
  }
}
