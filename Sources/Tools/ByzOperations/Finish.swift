import ByzSystem
import Foundation

/// Prints `text` on standard output, and returns the exit status of success.
package func finish(printing text: String) throws -> Int32 {
  try StandardOutput.write(Data(text.utf8))
  return ExitStatus.completed
}
