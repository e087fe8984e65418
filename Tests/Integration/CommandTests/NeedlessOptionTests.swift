import TestSupport
import Testing

@testable import CommandSupport

/// Options that would have no effect are refused.
@Suite(.slow) struct NeedlessOptionTests {
  private static let topology = "\(Repository.root)/topologies/quadratic.yaml"

  @Test(arguments: [
    ("launch TOPOLOGY --set simulation.gradient_ms=5", "simulation.gradient_ms=5: this is for simulated runs"),
    ("node server-0 TOPOLOGY --set simulation={}", "simulation={}: this is for simulated runs"),
    ("launch TOPOLOGY --keys keys", "are not protected by keys"),
    ("simulate TOPOLOGY --code PROGRAM", "digits.py: \(topology) does not name a Python file with this name"),
    ("verify proof.json TOPOLOGY --fault worker-1=silent", "--fault: signatures do not depend on"),
    ("collect TOPOLOGY run --kubernetes", "pass either the run directories"),
    ("collect TOPOLOGY --kubernetes --trusted", "--trusted is only for run directories"),
    ("collect TOPOLOGY run --namespace alpha", "--namespace is only for --kubernetes"),
    ("collect run --pack run.tar --set seed=2", "--pack takes one run directory and no other option"),
    ("node server-0 TOPOLOGY --resume", "--resume needs --run-directory"),
    ("describe TOPOLOGY --code PROGRAM", "does not name a Python file with this name"),
    ("try PROGRAM --test-data a --set data.path=b", "--test-data sets this field"),
    ("attack TOPOLOGY --set faults.worker-1=silent", "the tried attacks replace all faults"),
    ("attack TOPOLOGY --rules median --set training.aggregation=krum", "compared values of training.aggregation"),
    ("attack TOPOLOGY --settings training.batch=2,4 --set training.batch=8", "compared values of training.batch"),
    ("check TOPOLOGY --fault worker-1=relabel:search=0,rounding=2", "'rounding' of 'relabel' has no effect"),
    ("report run --port 8000", "--port is only for --page"),
    ("report run --page --format csv", "--page writes no file"),
    ("faults mimic --markdown", "--markdown prints all faults"),
    ("faults mimic --all", "--all lists all faults"),
  ])
  func isRefused(arguments: String, message: String) throws {
    let words = arguments.split(separator: " ").map { word in
      switch word {
      case "TOPOLOGY": Self.topology
      case "PROGRAM": "\(Repository.root)/topologies/examples/digits/digits.py"
      default: String(word)
      }
    }
    let result = try Running(words).wait()
    #expect(result.status == 64, "\(result.errors)")
    #expect(result.errors.contains(message), "\(result.errors)")
  }
}
