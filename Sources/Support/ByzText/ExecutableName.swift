import Synchronization

private let name = Mutex("byzsgd")

/// The name of the running executable, as help and advice spell it in a command. A `FederatedApp` sets its own name
/// before it reads its arguments.
///
/// Never use it in text that is hashed, signed or parsed, since the nodes of a run may have different names.
package var executableName: String {
  get { name.withLock { $0 } }
  set { name.withLock { $0 = newValue } }
}
