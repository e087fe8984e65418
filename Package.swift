// swift-tools-version: 6.3
import PackageDescription

let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")

/// The modules that read what comes from outside.
let fuzzed: [Target.Dependency] = [
  "ByzAggregation", "ByzSchema", "ByzCrypto", "ByzLaunch", "ByzMetrics", "ByzNumerics", "ByzProtocol",
  "ByzPythonBridge",
  "ByzRunStore", "ByzReport", "ByzSystem", "ByzTopology", "ByzTransport", "ByzModels", "CZlib",
]

/// How ByzCAPI is linked.
let linking = "\(Context.packageDirectory)/Sources/Tools/ByzCAPI/Linking"

let package = Package(
  name: "byzsgd",
  products: [
    .executable(name: "byzsgd", targets: ["CLI"]),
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
  // Each module uses only those above it. Documentation/internals/code.md says what they are for.
  targets: [
    .systemLibrary(
      name: "CZeroMQ", path: "Sources/Support/SystemLibraries/CZeroMQ", providers: [.apt(["libzmq3-dev"])]),
    .systemLibrary(
      name: "CSodium", path: "Sources/Support/SystemLibraries/CSodium", providers: [.apt(["libsodium-dev"])]),
    .systemLibrary(name: "CCrypto", path: "Sources/Support/SystemLibraries/CCrypto", providers: [.apt(["libssl-dev"])]),
    .systemLibrary(name: "CZlib", path: "Sources/Support/SystemLibraries/CZlib", providers: [.apt(["zlib1g-dev"])]),
    .systemLibrary(name: "CDNNL", path: "Sources/Support/SystemLibraries/CDNNL", providers: [.apt(["libdnnl-dev"])]),
    .target(name: "CKernels", path: "Sources/Core/CKernels"),
    .target(name: "CProcess", dependencies: ["CSodium"], path: "Sources/Support/CProcess"),

    .target(name: "ByzText", path: "Sources/Support/ByzText"),
    // The square root of a Double is libm's where nothing else has linked it.
    .target(
      name: "ByzNumerics", dependencies: ["CKernels"], path: "Sources/Core/ByzNumerics",
      linkerSettings: [.linkedLibrary("m")]),
    .target(
      name: "ByzAggregation", dependencies: ["ByzNumerics", "ByzText", "CKernels"], path: "Sources/Core/ByzAggregation"),
    .target(name: "ByzSchema", dependencies: ["ByzAggregation", "ByzText"], path: "Sources/Core/ByzSchema"),
    .target(
      name: "ByzProtocol",
      dependencies: ["ByzAggregation", "ByzSchema", "ByzNumerics", "ByzText", "CCrypto", "CKernels"],
      path: "Sources/Core/ByzProtocol"),
    .target(
      name: "ByzAdversary", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzText", "CKernels"],
      path: "Sources/Core/ByzAdversary"),
    .target(
      name: "ByzCAPI",
      dependencies: ["ByzAdversary", "ByzAggregation", "ByzSchema", "ByzNumerics", "ByzProtocol", "ByzText"],
      path: "Sources/Tools/ByzCAPI",
      exclude: ["Linking"],
      // The library has to work in any Python, so it contains all but the C and C++ libraries.
      linkerSettings: [
        .unsafeFlags(["-static-stdlib", "-L", linking, "-Xlinker", "--version-script=\(linking)/exports.map"])
      ]),
    .target(
      name: "ByzSystem",
      dependencies: ["ByzText", "CProcess", logging, .product(name: "SystemPackage", package: "swift-system")],
      path: "Sources/Support/ByzSystem"),
    .target(
      name: "ByzModels",
      dependencies: [
        "ByzSchema", "ByzNumerics", "ByzProtocol", "ByzSystem", "ByzText", "CDNNL",
        "CKernels", "CZlib",
      ], path: "Sources/Training/ByzModels"),
    .target(
      name: "ByzPythonBridge",
      dependencies: [
        "ByzAggregation", "ByzSchema", "ByzNumerics", "ByzProtocol", "ByzSystem", "ByzText", "ByzModels",
        "CProcess",
      ], path: "Sources/Training/ByzPythonBridge", resources: [.copy("../../Python")]),
    .target(
      name: "ByzCrypto", dependencies: ["ByzSystem", "ByzProtocol", "ByzText", "CSodium"],
      path: "Sources/Runtime/ByzCrypto"),
    .target(
      name: "ByzTopology",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzSchema", "ByzCrypto", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge",
        "ByzSystem", "ByzText", "ByzModels", "CSodium", "Yams",
      ], path: "Sources/Runtime/ByzTopology"),
    .target(
      name: "ByzTransport",
      dependencies: ["ByzCrypto", "ByzNumerics", "ByzSystem", "ByzProtocol", "CProcess", "CZeroMQ"],
      path: "Sources/Runtime/ByzTransport"),
    .target(
      name: "ByzMetrics",
      dependencies: [
        "ByzAggregation", "ByzSchema", "ByzNumerics", "ByzProtocol", "ByzSystem", "ByzModels", logging,
      ], path: "Sources/Runtime/ByzMetrics"),
    .target(
      name: "ByzRunStore",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzSchema", "ByzCrypto", "ByzMetrics", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzModels", "CZlib",
        logging,
      ], path: "Sources/Runtime/ByzRunStore", resources: [.embedInCode("../../Python/byzsgd/VERSION")]),
    .target(
      name: "ByzReport",
      dependencies: [
        "ByzAggregation", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPythonBridge", "ByzRunStore", "ByzSystem",
        "ByzText",
        "ByzTopology", "ByzTransport", "ByzModels",
      ], path: "Sources/Tools/ByzReport"),
    .target(
      name: "ByzNode",
      dependencies: [
        "ByzAdversary", "ByzCrypto", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPythonBridge",
        "ByzRunStore",
        "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzModels", logging,
      ], path: "Sources/Runtime/ByzNode"),
    .target(
      name: "ByzLaunch",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzSchema", "ByzCrypto", "ByzProtocol", "ByzPythonBridge",
        "ByzRunStore", "ByzReport", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzModels",
        "CProcess", "Yams",
      ], path: "Sources/Tools/ByzLaunch"),
    .target(
      name: "ByzSimulation",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzPythonBridge",
        "ByzRunStore", "ByzReport", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzModels",
        .product(name: "HeapModule", package: "swift-collections"),
      ], path: "Sources/Runtime/ByzSimulation"),
    .target(
      name: "ByzSwarm",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRunStore",
        "ByzSimulation", "ByzSystem", "ByzText", "ByzTopology", "ByzModels",
      ], path: "Tests/Benchmarks/ByzSwarm"),
    .target(
      name: "ByzSweep",
      dependencies: [
        "ByzAdversary", "ByzSchema", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPythonBridge", "ByzRunStore",
        "ByzReport",
        "ByzSystem", "ByzText", "ByzTopology", "ByzModels",
      ], path: "Sources/Tools/ByzSweep"),
    .target(
      name: "ByzCommands",
      dependencies: [
        "ByzAdversary", "ByzSchema", "ByzCrypto", "ByzLaunch", "ByzNode", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge", "ByzRunStore", "ByzReport", "ByzSimulation", "ByzSweep", "ByzSystem",
        "ByzText",
        "ByzTopology", "ByzTransport", "ByzModels", argumentParser, logging,
      ], path: "Sources/Tools/ByzCommands"),
    .executableTarget(name: "CLI", dependencies: ["ByzCommands"]),
    .executableTarget(
      name: "byzsgd-bench",
      dependencies: [
        "ByzAggregation", "ByzCommands", "ByzCrypto", "ByzLaunch", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge", "ByzRunStore", "ByzSwarm", "ByzSystem", "ByzText", "ByzTopology", "CZeroMQ",
        argumentParser,
      ], path: "Tests/Benchmarks/byzsgd-bench"),

    .testTarget(name: "TestSupport", path: "Tests/Support/TestSupport"),
    .testTarget(name: "ByzTextTests", dependencies: ["ByzText"], path: "Tests/Support/ByzTextTests"),
    .testTarget(
      name: "ByzNumericsTests", dependencies: ["ByzNumerics", "TestSupport"], path: "Tests/Core/ByzNumericsTests"),
    .testTarget(
      name: "ByzAggregationTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzText", "CKernels"],
      path: "Tests/Core/ByzAggregationTests"),
    .testTarget(
      name: "ByzProtocolTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol"],
      path: "Tests/Core/ByzProtocolTests", exclude: ["Transcripts"]
    ),
    .testTarget(
      name: "ByzAdversaryTests",
      dependencies: ["ByzAdversary", "ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzText"],
      path: "Tests/Core/ByzAdversaryTests"),
    .testTarget(
      name: "ByzSystemTests", dependencies: ["ByzSystem", "TestSupport"], path: "Tests/Support/ByzSystemTests"),
    .testTarget(
      name: "ByzModelsTests",
      dependencies: ["ByzAggregation", "ByzNumerics", "ByzText", "ByzModels", "CZlib", "TestSupport"],
      path: "Tests/Training/ByzModelsTests"),
    .testTarget(
      name: "ByzPythonBridgeTests",
      dependencies: ["ByzAggregation", "ByzNumerics", "ByzPythonBridge", "ByzText", "ByzModels", "TestSupport"],
      path: "Tests/Training/ByzPythonBridgeTests"),
    .testTarget(
      name: "ByzCryptoTests", dependencies: ["ByzCrypto", "ByzNumerics", "CZeroMQ", "TestSupport"],
      path: "Tests/Runtime/ByzCryptoTests"),
    .testTarget(
      name: "ByzTopologyTests",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzSchema", "ByzCrypto", "ByzNode", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge",
        "ByzReport", "ByzText", "ByzTopology", "ByzModels", "TestSupport",
      ], path: "Tests/Runtime/ByzTopologyTests"),
    .testTarget(
      name: "ByzTransportTests",
      dependencies: [
        "ByzAggregation", "ByzCrypto", "ByzNumerics", "ByzProtocol", "ByzTransport", "CZeroMQ", "TestSupport",
      ], path: "Tests/Runtime/ByzTransportTests"),
    .testTarget(
      name: "ByzMetricsTests",
      dependencies: ["ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzSystem", "ByzModels", "TestSupport"],
      path: "Tests/Runtime/ByzMetricsTests"),
    .testTarget(
      name: "ByzRunStoreTests",
      dependencies: [
        "ByzCrypto", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzRunStore", "ByzReport", "ByzSystem", "ByzText",
        "ByzTopology", "ByzTransport", "ByzModels", "TestSupport",
      ], path: "Tests/Runtime/ByzRunStoreTests"),
    .testTarget(
      name: "ByzReportTests",
      dependencies: [
        "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzRunStore", "ByzReport", "ByzSystem", "ByzText", "ByzTopology",
        "ByzModels", "TestSupport",
      ], path: "Tests/Tools/ByzReportTests"),
    .testTarget(
      name: "ByzNodeTests",
      dependencies: [
        "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRunStore", "ByzSystem", "ByzTopology", "ByzTransport",
        "TestSupport", logging,
      ], path: "Tests/Runtime/ByzNodeTests"),
    .testTarget(
      name: "ByzLaunchTests",
      dependencies: [
        "ByzSchema", "ByzCrypto", "ByzLaunch", "ByzNumerics", "ByzProtocol", "ByzRunStore", "ByzSystem", "ByzTopology",
        "ByzTransport", "TestSupport",
      ], path: "Tests/Tools/ByzLaunchTests"),
    .testTarget(
      name: "ByzSimulationTests",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzSchema", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRunStore",
        "ByzSimulation", "ByzSwarm", "ByzSystem", "ByzText", "ByzTopology", "ByzModels", "TestSupport",
      ], path: "Tests/Runtime/ByzSimulationTests"),
    .testTarget(
      name: "ByzSweepTests",
      dependencies: ["ByzSchema", "ByzRunStore", "ByzReport", "ByzSweep", "ByzText", "ByzTopology", "TestSupport"],
      path: "Tests/Tools/ByzSweepTests"),
    .testTarget(
      name: "ByzWireTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzTransport"],
      path: "Tests/Runtime/ByzWireTests"),
    .testTarget(
      name: "FuzzingTests", dependencies: fuzzed + ["TestSupport"], path: "Tests/Integration/FuzzingTests",
      exclude: ["Fuzzer", "Corpus"]),
    .testTarget(
      name: "CommandSupport", dependencies: ["ByzCrypto", "ByzProtocol", "ByzRunStore", "TestSupport", "CLI"],
      path: "Tests/Integration/CommandSupport"),
    .testTarget(
      name: "SmokeTests", dependencies: ["ByzRunStore", "CommandSupport", "TestSupport"],
      path: "Tests/Integration/SmokeTests"),

    .testTarget(
      name: "SimulatorTierTests", dependencies: ["ByzSimulationTests", "byzsgd-bench"],
      path: "Tests/Integration/SimulatorTierTests", exclude: ["Pinned"]),
    .testTarget(
      name: "ViewerTests", dependencies: ["ByzRunStore", "CommandSupport", "TestSupport"],
      path: "Tests/Integration/ViewerTests"),
    .testTarget(
      name: "CommandTests",
      dependencies: [
        "ByzAggregation", "ByzCrypto", "ByzLaunch", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol",
        "ByzPythonBridge",
        "ByzRunStore", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzModels", "CSodium", "CZeroMQ",
        "TestSupport", "CommandSupport", "byzsgd-bench",
      ], path: "Tests/Integration/CommandTests"),
  ],
  swiftLanguageModes: [.v6],
  cxxLanguageStandard: .cxx17
)

/// The tests of the tiers `commands`, `simulator` and `viewers`. All others are the quick tests.
let slowTests = ["CommandTests", "SimulatorTierTests", "ViewerTests"]

/// The names of a test target and of its dependencies, including those of the test targets among them.
@MainActor func targets(neededBy name: String) -> [String] {
  let dependencies = package.targets.first { $0.name == name && $0.type == .test }?.dependencies ?? []
  return [name]
    + dependencies.flatMap { dependency -> [String] in
      if case .byNameItem(let name, _) = dependency { targets(neededBy: name) } else { [] }
    }
}

// SwiftPM compiles all test targets, whichever of them will run. So BYZSGD_TESTS chooses those that the package has:
// `quick`, `all`, or the name of one.
switch Context.environment["BYZSGD_TESTS"] ?? "quick" {
case "all": break
case "quick": package.targets.removeAll { slowTests.contains($0.name) }
case let name:
  let needed = targets(neededBy: name)
  package.targets.removeAll { $0.type == .test && !needed.contains($0.name) }
}

// `scripts/fuzz` builds a program that tries what FuzzingTests try, in place of all tests.
if Context.environment["BYZSGD_FUZZ"] == "1" {
  package.targets.removeAll { $0.type == .test }
  package.targets.append(
    .executableTarget(
      name: "fuzz", dependencies: fuzzed, path: "Tests/Integration/FuzzingTests",
      exclude: ["CorpusTests.swift", "Corpus"]))
}

/// These read topologies, keep records, call the system, and talk to Python and to people, which is fast enough without
/// optimization. Optimizing them would take longer than building all the rest.
let unoptimized = [
  "ByzSchema", "ByzSystem", "ByzPythonBridge", "ByzCrypto", "ByzTopology", "ByzRunStore", "ByzReport",
  "ByzLaunch",
  "ByzSwarm", "ByzSweep", "ByzCommands", "CLI",
]

/// SwiftPM passes `-g` after a target's flags, and the compiler's frontend gets its own flags later still. A debug
/// build keeps all debug information.
func debugInformation(_ flag: String) -> SwiftSetting {
  .unsafeFlags(["-Xfrontend", flag], .when(configuration: .release))
}

/// `scripts/build` passes `-Onone` to all targets, as there is no other way to pass it to the dependencies. A flag for
/// the frontend overrides that, but does not imply the optimization across modules that `-O` does.
let optimization: [SwiftSetting] = [
  .unsafeFlags(["-O", "-Xfrontend", "-O"]),
  .unsafeFlags(["-Xfrontend", "-enable-default-cmo"], .when(configuration: .release)),
]
let noOptimization: [SwiftSetting] = [.unsafeFlags(["-Onone"])]

/// One compiler process for a target needs the least CPU time.
let singleProcess = SwiftSetting.unsafeFlags(["-no-emit-module-separately-wmo"], .when(configuration: .release))

for target in package.targets where target.type != .system {
  if target.type == .test {
    // The naive versions of the rules would run for longer than it takes to optimize them.
    target.swiftSettings = target.name == "ByzAggregationTests" ? optimization : noOptimization
    target.swiftSettings? += [
      .unsafeFlags(["-index-ignore-system-modules"]), singleProcess, debugInformation("-gnone"),
    ]
  } else if target.name.hasPrefix("C") {
    target.cSettings = [.unsafeFlags(["-O2"])]
  } else {
    // Tests train models, which takes too long without optimization. A debug build keeps its assertions.
    target.swiftSettings = unoptimized.contains(target.name) ? noOptimization : optimization
    target.swiftSettings? += [
      // Testable in both configurations, so that `scripts/test` reuses the build of `scripts/run`.
      .unsafeFlags(["-enable-testing"]),
      .unsafeFlags(["-assert-config", "Debug"], .when(configuration: .debug)),
      singleProcess,
      // Enough for the backtrace of a crash.
      debugInformation("-gline-tables-only"),
    ]
    if target.name == "ByzSimulation" {
      // These checks at run time would take a tenth of a swarm's time. A debug build keeps them.
      target.swiftSettings?.append(.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)))
    }
  }
}
