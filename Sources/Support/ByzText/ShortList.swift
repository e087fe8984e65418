/// The first few `names`, and how many follow.
package func shortList(_ names: [String]) -> String {
  if names.count <= 5 { return names.joined(separator: ", ") }
  return "\(names.prefix(4).joined(separator: ", ")) and \(names.count - 4) more"
}
