import ByzSystem
import Testing

@testable import ByzReport

/// How reports write numbers and paths.
@Suite struct WordingTests {
  private static let numbers: [(Double, String)] = [
    (0.7686667, "0.7687"), (0, "0"), (10_123, "10120"), (999_999, "1 million"), (-1.589e7, "-15.89 million"),
    (3.7e17, "3.7e17"), (.infinity, "inf"),
  ]

  @Test(arguments: numbers) func numbersAreRounded(value: Double, text: String) { #expect(readable(value) == text) }

  @Test(arguments: [
    ("{path: /srv/lab/mnist, python: /srv/lab/a.py}", "{path: .../mnist, python: .../a.py}"),
    (#"data: "/srv/lab/my data/north""#, #"data: ".../north""#),
    ("python:/srv/lab b/rules.py:mean", "python:.../rules.py:mean"),
    (#""ipc:///srv/lab/socket""#, #""ipc://.../socket""#),
    ("--data=/srv/lab/north/", "--data=.../north/"),
  ])
  func pathsAreShortened(text: String, shown: String) { #expect(text.withShortPaths == shown) }

  @Test(arguments: ["https://example.org/a/b", "runs/a/b", "3 steps/s", "a / b / c", #"public_key: "ed25519-a=/b/c""#])
  func otherSlashesStay(text: String) { #expect(text.withShortPaths == text) }
}
