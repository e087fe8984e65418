import ByzSystem
import ByzTopology
import Testing

@testable import ByzRecord
@testable import ByzReport

/// How reports write numbers, paths and causes.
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

  /// server-4 and worker-6 stand out.
  @Test func injectedFaultsAreNamedAsCauses() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    let yaml = TemporaryRunDirectory.text() + "\nfaults: {server-4: reversed, worker-5: sign-flip}"
    let topology = try Topology(yaml: yaml, file: "drawn.yaml")
    let page = ReportPage([RunHistory(of: topology, in: fixture.directory).updated()]).page
    #expect(page.contains("For server-4, the cause is the injected fault reversed."))
    #expect(page.contains("No fault was injected into worker-6"))
    #expect(page.contains("do not reveal the injected attack of worker-5"))
    #expect(!page.contains("cause is unknown"))
    #expect(page.firstMatch(of: /<figure id="([a-z]+)/)?.1 == "accuracy")
    #expect(topology.divergence(of: .server, at: 3).hasSuffix("(reversed by server-4, sign-flip by worker-5)"))
  }
}
