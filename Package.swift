// swift-tools-version: 6.3
import PackageDescription

// MARK: - Compiler settings

enum Optimization: String {
  /// For code that runs in every step. It also applies to debug builds, in which training would otherwise be too slow.
  case hot = "-O"
  /// For code that reads topologies, keeps records, and talks to the system, to Python and to people. That is fast
  /// enough without optimization, and optimizing it would take longer than building all the rest.
  case cold = "-Onone"
}

/// - Parameter debugInfo: how much debug information a release build keeps. Only a frontend flag can override
///   the `-g` of SwiftPM.
func settings(_ optimization: Optimization, debugInfo: String) -> [SwiftSetting] {
  [
    // With -enable-testing, tests can use the release build, and `package` code is inlined across modules.
    .unsafeFlags([optimization.rawValue, "-enable-testing"]),
    .unsafeFlags(["-assert-config", "Debug"], .when(configuration: .debug)),
    // One compiler process for a module needs the least CPU time.
    .unsafeFlags(["-no-emit-module-separately-wmo", "-Xfrontend", debugInfo], .when(configuration: .release)),
  ]
}

/// Line tables are enough for the backtrace of a crash.
let lineTables = "-gline-tables-only"

// MARK: - Kinds of targets

func name(at path: String) -> String { String(path.split(separator: "/").last ?? "") }

func module(
  _ path: String, _ optimization: Optimization, uses dependencies: [Target.Dependency] = [], exclude: [String] = [],
  resources: [Resource]? = nil, swift: [SwiftSetting] = [], linker: [LinkerSetting]? = nil
) -> Target {
  .target(
    name: name(at: path), dependencies: dependencies, path: path, exclude: exclude, resources: resources,
    swiftSettings: settings(optimization, debugInfo: lineTables) + swift, linkerSettings: linker)
}

func cModule(_ path: String, uses dependencies: [Target.Dependency] = []) -> Target {
  .target(name: name(at: path), dependencies: dependencies, path: path, cSettings: [.unsafeFlags(["-O2"])])
}

func systemLibrary(_ name: String, apt: String) -> Target {
  .systemLibrary(name: name, path: "Sources/Support/SystemLibraries/\(name)", providers: [.apt([apt])])
}

func tests(
  _ path: String, _ optimization: Optimization = .cold, uses dependencies: [Target.Dependency], exclude: [String] = []
) -> Target {
  .testTarget(
    name: name(at: path), dependencies: dependencies + ["TestSupport"], path: "Tests/\(path)", exclude: exclude,
    swiftSettings: settings(optimization, debugInfo: "-gnone") + [.unsafeFlags(["-index-ignore-system-modules"])])
}

// MARK: - Modules

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let heap = Target.Dependency.product(name: "HeapModule", package: "swift-collections")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let system = Target.Dependency.product(name: "SystemPackage", package: "swift-system")

// Each of these lists contains the previous one.
let rules: [Target.Dependency] = ["ByzText", "CKernels", "ByzNumerics", "ByzAggregation"]
let machines = rules + ["ByzSchema", "ByzProtocol"]
let training = machines + ["ByzSystem", "CProcess", "ByzVectorStore", "ByzModels", "ByzPythonBridge", "ByzAdversary"]
let runs =
  training + [
    "ByzCrypto", "ByzTransport", "ByzTopology", "ByzGrid", "ByzPrograms", "ByzMetrics", "ByzRunStore", "ByzHistory",
    logging,
  ]
let runtime = runs + ["ByzNode", "ByzSimulation"]
let tools = runtime + ["ByzReport", "ByzSites", "ByzLaunch", "ByzSweep", "ByzOperations"]

let linking = "\(Context.packageDirectory)/Sources/Tools/ByzCAPI/Linking"

/// Each module uses only those above it. Documentation/internals.md says what they are for.
let modules: [Target] = [
  systemLibrary("CCrypto", apt: "libssl-dev"),
  systemLibrary("CDNNL", apt: "libdnnl-dev"),
  systemLibrary("CIPSecMB", apt: "libipsec-mb-dev"),
  systemLibrary("CSodium", apt: "libsodium-dev"),
  systemLibrary("CZeroMQ", apt: "libzmq3-dev"),
  systemLibrary("CZlib", apt: "zlib1g-dev"),
  cModule("Sources/Support/CProcess", uses: ["CSodium"]),
  module("Sources/Support/ByzText", .hot),
  module("Sources/Support/ByzSystem", .cold, uses: ["ByzText", "CProcess", logging, system]),

  cModule("Sources/Core/CKernels"),
  // The square root of a Double is libm's where nothing else has linked it.
  module("Sources/Core/ByzNumerics", .hot, uses: ["CKernels"], linker: [.linkedLibrary("m")]),
  module("Sources/Core/ByzAggregation", .hot, uses: ["ByzNumerics", "ByzText", "CKernels"]),
  module("Sources/Core/ByzSchema", .cold, uses: rules),
  module("Sources/Core/ByzProtocol", .hot, uses: rules + ["ByzSchema", "CCrypto", "CIPSecMB"]),
  module("Sources/Core/ByzAdversary", .hot, uses: machines),

  module("Sources/Training/ByzVectorStore", .hot, uses: ["ByzNumerics", "CProcess"]),
  module("Sources/Training/ByzModels", .hot, uses: machines + ["ByzSystem", "CDNNL", "CZlib"]),
  module(
    "Sources/Training/ByzPythonBridge", .cold,
    uses: machines + ["ByzModels", "ByzSystem", "ByzVectorStore", "CProcess"], resources: [.copy("../../Python")]),

  module("Sources/Runtime/ByzCrypto", .hot, uses: machines + ["ByzSystem", "CSodium", "CZeroMQ"]),
  module(
    "Sources/Runtime/ByzTransport", .hot,
    uses: machines + ["ByzCrypto", "ByzSystem", "ByzVectorStore", "CProcess", "CZeroMQ"]),
  module("Sources/Runtime/ByzTopology", .cold, uses: training + ["ByzCrypto", "CSodium", "Yams"]),
  module("Sources/Runtime/ByzGrid", .cold, uses: training + ["ByzTopology"]),
  module("Sources/Runtime/ByzPrograms", .cold, uses: training + ["ByzCrypto", "ByzGrid", "ByzTopology"]),
  module("Sources/Runtime/ByzMetrics", .hot, uses: machines + ["ByzModels", "ByzSystem", logging]),
  module(
    "Sources/Runtime/ByzRunStore", .cold,
    uses: training + ["ByzCrypto", "ByzMetrics", "ByzPrograms", "ByzTopology", "ByzTransport", "CZlib", logging],
    resources: [.embedInCode("../../Python/byzsgd/VERSION")]),
  module("Sources/Runtime/ByzHistory", .cold, uses: training + ["ByzMetrics", "ByzRunStore", "ByzTopology", logging]),
  module("Sources/Runtime/ByzNode", .hot, uses: runs),
  module(
    "Sources/Runtime/ByzSimulation", .hot, uses: runs + ["ByzNode", heap],
    // These checks at run time would take a tenth of a swarm's time.
    swift: [.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))]),

  module("Sources/Tools/ByzReport", .cold, uses: runs),
  module("Sources/Tools/ByzSites", .cold, uses: runs + ["ByzReport"]),
  module("Sources/Tools/ByzLaunch", .cold, uses: runs + ["ByzReport", "ByzSites", "Yams"]),
  module("Sources/Tools/ByzSweep", .cold, uses: runs + ["ByzReport"]),
  module("Sources/Tools/ByzOperations", .cold, uses: runtime + ["ByzReport", "ByzSites", "ByzLaunch"]),
  module("Sources/Tools/ByzCommands", .cold, uses: tools + [argumentParser]),
  module(
    "Sources/Tools/ByzCAPI", .hot, uses: machines + ["ByzAdversary"], exclude: ["Linking"],
    // The library has to work in any Python, so it contains all but the C and C++ libraries.
    linker: [.unsafeFlags(["-static-stdlib", "-L", linking, "-Xlinker", "--version-script=\(linking)/exports.map"])]),

  module("Sources/ByzSGD", .cold, uses: tools + ["ByzCommands"]),
  .executableTarget(name: "CLI", dependencies: ["ByzCommands"]),

  module("Tests/Benchmarks/ByzSwarm", .cold, uses: runtime),
  .executableTarget(
    name: "byzsgd-bench", dependencies: tools + ["ByzCommands", "ByzSwarm", "CZeroMQ", argumentParser],
    path: "Tests/Benchmarks/byzsgd-bench", swiftSettings: settings(.hot, debugInfo: lineTables)),
]

// MARK: - Tests

let fuzzed = runs + ["ByzLaunch", "ByzReport", "ByzSites", "CZlib"]

let quickTests: [Target] = [
  .testTarget(name: "TestSupport", path: "Tests/Support/TestSupport"),
  tests("Support/ByzTextTests", uses: ["ByzText"]),
  tests("Support/ByzSystemTests", uses: ["ByzSystem"]),
  tests("Core/ByzNumericsTests", uses: ["ByzNumerics"]),
  // The naive versions of the rules would run for longer than it takes to optimize them.
  tests("Core/ByzAggregationTests", .hot, uses: rules),
  tests("Core/ByzProtocolTests", uses: machines, exclude: ["Transcripts"]),
  tests("Core/ByzAdversaryTests", uses: machines + ["ByzAdversary"]),
  tests("Training/ByzVectorStoreTests", uses: ["ByzVectorStore"]),
  tests("Training/ByzModelsTests", uses: training + ["CZlib"]),
  tests("Training/ByzPythonBridgeTests", uses: training + ["ByzPrograms"]),
  tests("Runtime/ByzCryptoTests", uses: machines + ["ByzCrypto", "CZeroMQ"]),
  tests("Runtime/ByzTransportTests", uses: machines + ["ByzCrypto", "ByzSystem", "ByzTransport", "CZeroMQ"]),
  tests("Runtime/ByzWireTests", uses: machines + ["ByzTransport"]),
  tests("Runtime/ByzTopologyTests", uses: runs + ["ByzNode", "ByzReport"]),
  tests("Runtime/ByzMetricsTests", uses: training + ["ByzMetrics"]),
  tests("Runtime/ByzRunStoreTests", uses: runs + ["ByzReport"], exclude: ["Certified"]),
  tests("Runtime/ByzNodeTests", uses: runs + ["ByzNode"]),
  tests("Runtime/ByzSimulationTests", uses: runtime + ["ByzSwarm"]),
  tests("Tools/ByzReportTests", uses: runs + ["ByzReport"]),
  tests("Tools/ByzLaunchTests", uses: runs + ["ByzLaunch", "ByzSites"]),
  tests("Tools/ByzSweepTests", uses: runs + ["ByzReport", "ByzSweep"]),
  tests("ByzSGDTests", uses: ["ByzSGD"]),
  tests("Integration/FuzzingTests", uses: fuzzed, exclude: ["Fuzzer", "Corpus"]),
  tests("Integration/CommandSupport", uses: runs + ["CLI"]),
  tests("Integration/SmokeTests", uses: runs + ["CommandSupport"]),
]

/// Their suites have the trait `slow`, which skips them unless BYZSGD_TESTS is `all`.
let slowTests: [Target] = [
  // Each example is a package of its own. These targets spare the tests a second build of the library.
  .executableTarget(
    name: "pumps-example", dependencies: ["ByzSGD"], path: "topologies/examples/pumps/Sources", packageAccess: false),
  .executableTarget(
    name: "houses-example", dependencies: ["ByzSGD"], path: "topologies/examples/houses/Sources", packageAccess: false),
  tests(
    "Integration/CommandTests",
    uses: tools + ["CommandSupport", "CSodium", "CZeroMQ", "byzsgd-bench", "houses-example", "pumps-example"]),
  tests("Integration/SimulatorTierTests", uses: tools + ["ByzSimulationTests", "ByzSwarm"], exclude: ["Pinned"]),
  tests("Integration/ViewerTests", uses: runs + ["CommandSupport"]),
]

/// The program of `scripts/fuzz`. It shares its sources with FuzzingTests, so a package cannot have both.
let fuzzer = Target.executableTarget(
  name: "fuzz", dependencies: fuzzed, path: "Tests/Integration/FuzzingTests", exclude: ["CorpusTests.swift", "Corpus"],
  swiftSettings: settings(.hot, debugInfo: lineTables))

// SwiftPM compiles all tests, whichever of them will run. BYZSGD_TESTS=quick spares `scripts/test` the slow ones.
let testTargets = Context.environment["BYZSGD_TESTS"] == "quick" ? quickTests : quickTests + slowTests

let targets = modules + (Context.environment["BYZSGD_FUZZ"] == "1" ? [fuzzer] : testTargets)

// Only continuous integration sets this. A new compiler's warnings must not keep users from building.
if Context.environment["BYZSGD_STRICT"] == "1" {
  for target in targets where target.type != .system {
    target.swiftSettings = (target.swiftSettings ?? []) + [.treatAllWarnings(as: .error)]
  }
}

let package = Package(
  name: "byzsgd",
  products: [
    .executable(name: "byzsgd", targets: ["CLI"]),
    .library(name: "ByzSGD", targets: ["ByzSGD"]),
    // Only the aggregation rules, which need no system libraries.
    .library(name: "ByzAggregation", targets: ["ByzAggregation", "ByzNumerics", "ByzText"]),
    // libbyzsgd-rules.so, which the Python package calls.
    .library(name: "byzsgd-rules", type: .dynamic, targets: ["ByzCAPI"]),
  ],
  dependencies: [
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
    .package(url: "https://github.com/apple/swift-system", from: "1.8.1"),
    .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
  ],
  targets: targets,
  swiftLanguageModes: [.v6],
  cxxLanguageStandard: .cxx17
)
