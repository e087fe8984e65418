/// Joins up to five `names` with commas. A longer list becomes `a, b, c, d and 2 more`.
package func shortList(_ names: [String]) -> String {
  if names.count <= 5 { return names.joined(separator: ", ") }
  return "\(names.prefix(4).joined(separator: ", ")) and \(names.count - 4) more"
}
