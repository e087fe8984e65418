import ByzRunStore
import ByzSystem
import Foundation

/// The options as a command passes them to the nodes and simulations that it starts.
package struct SandboxChoice: Codable {
  package var sandbox: Bool?
  package var grants = Grants()

  private static let variable = "BYZSGD_SANDBOX_OPTIONS"

  package init() {}

  /// The flag that a later command for the same run needs again.
  package var arguments: [String] { sandbox.map { [$0 ? "--sandbox" : "--no-sandbox"] } ?? [] }

  package static var inherited: SandboxChoice? {
    ProcessInfo.processInfo.environment[variable].flatMap { try? JSON.value(Self.self, in: Data($0.utf8)) }
  }

  func passOn() throws { setenv(Self.variable, String(decoding: try JSON.text(of: self), as: UTF8.self), 1) }
}
