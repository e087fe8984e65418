// swift-tools-version: 6.3
import PackageDescription

let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")

/// The modules that read what comes from outside.
let fuzzed: [Target.Dependency] = [
  "ByzAggregation", "ByzFields", "ByzKeys", "ByzLaunch", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPython",
  "ByzRecord", "ByzReport", "ByzSystem", "ByzTopology", "ByzTransport", "ByzWorkload", "CZlib",
]

/// How ByzLibrary is linked.
let linking = "\(Context.packageDirectory)/Sources/ByzLibrary/Linking"

let package = Package(
  name: "byzsgd",
  products: [
    .executable(name: "byzsgd", targets: ["byzsgd"]),
    .library(name: "ByzAggregation", targets: ["ByzAggregation", "ByzNumerics", "ByzText"]),
    // libbyzsgd-rules.so, which the Python package calls.
    .library(name: "byzsgd-rules", type: .dynamic, targets: ["ByzLibrary"]),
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
    .systemLibrary(name: "CZeroMQ", providers: [.apt(["libzmq3-dev"])]),
    .systemLibrary(name: "CSodium", providers: [.apt(["libsodium-dev"])]),
    .systemLibrary(name: "CCrypto", providers: [.apt(["libssl-dev"])]),
    .systemLibrary(name: "CZlib", providers: [.apt(["zlib1g-dev"])]),
    .systemLibrary(name: "CDNNL", providers: [.apt(["libdnnl-dev"])]),
    .target(name: "CKernels"),
    .target(name: "CProcess", dependencies: ["CSodium"]),

    .target(name: "ByzText"),
    // The square root of a Double is libm's where nothing else has linked it.
    .target(name: "ByzNumerics", dependencies: ["CKernels"], linkerSettings: [.linkedLibrary("m")]),
    .target(name: "ByzAggregation", dependencies: ["ByzNumerics", "ByzText", "CKernels"]),
    .target(name: "ByzFields", dependencies: ["ByzAggregation", "ByzText"]),
    .target(
      name: "ByzProtocol",
      dependencies: ["ByzAggregation", "ByzFields", "ByzNumerics", "ByzText", "CCrypto", "CKernels"]),
    .target(
      name: "ByzAdversary", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzText", "CKernels"]),
    .target(
      name: "ByzLibrary",
      dependencies: ["ByzAdversary", "ByzAggregation", "ByzFields", "ByzNumerics", "ByzProtocol", "ByzText"],
      exclude: ["Linking"],
      // The library has to work in any Python, so it contains all but the C and C++ libraries.
      linkerSettings: [
        .unsafeFlags(["-static-stdlib", "-L", linking, "-Xlinker", "--version-script=\(linking)/exports.map"])
      ]),
    .target(name: "ByzPOSIX", dependencies: [.product(name: "SystemPackage", package: "swift-system")]),
    .target(name: "ByzSystem", dependencies: ["ByzPOSIX", "ByzText", "CProcess", logging]),
    .target(name: "ByzWeb", dependencies: ["ByzPOSIX", "ByzSystem"]),
    .target(
      name: "ByzWorkload",
      dependencies: [
        "ByzFields", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "ByzSystem", "ByzText", "CDNNL",
        "CKernels", "CZlib",
      ]),
    .target(
      name: "ByzPython",
      dependencies: [
        "ByzAggregation", "ByzFields", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "ByzSystem", "ByzText", "ByzWorkload",
        "CProcess",
      ], resources: [.copy("../Python")]),
    .target(name: "ByzKeys", dependencies: ["ByzPOSIX", "ByzProtocol", "ByzText", "CSodium"]),
    .target(
      name: "ByzTopology",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzFields", "ByzKeys", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "ByzPython",
        "ByzSystem", "ByzText", "ByzWorkload", "CSodium", "Yams",
      ]),
    .target(
      name: "ByzTransport", dependencies: ["ByzKeys", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "CProcess", "CZeroMQ"]),
    .target(
      name: "ByzMetrics",
      dependencies: [
        "ByzAggregation", "ByzFields", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "ByzSystem", "ByzWorkload", logging,
      ]),
    .target(
      name: "ByzRecord",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzFields", "ByzKeys", "ByzMetrics", "ByzNumerics", "ByzPOSIX",
        "ByzProtocol", "ByzPython", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzWorkload", "CZlib",
        logging,
      ], resources: [.embedInCode("../Python/byzsgd/VERSION")]),
    .target(
      name: "ByzReport",
      dependencies: [
        "ByzAggregation", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPython", "ByzRecord", "ByzSystem", "ByzText",
        "ByzTopology", "ByzTransport", "ByzWeb", "ByzWorkload",
      ]),
    .target(
      name: "ByzNode",
      dependencies: [
        "ByzAdversary", "ByzKeys", "ByzMetrics", "ByzNumerics", "ByzPOSIX", "ByzProtocol", "ByzPython", "ByzRecord",
        "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzWeb", "ByzWorkload", logging,
      ]),
    .target(
      name: "ByzLaunch",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzFields", "ByzKeys", "ByzPOSIX", "ByzProtocol", "ByzPython",
        "ByzRecord", "ByzReport", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzWeb", "ByzWorkload",
        "CProcess", "Yams",
      ]),
    .target(
      name: "ByzSimulation",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzPython",
        "ByzRecord", "ByzReport", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzWorkload",
        .product(name: "HeapModule", package: "swift-collections"),
      ]),
    .target(
      name: "ByzSwarm",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRecord",
        "ByzSimulation", "ByzSystem", "ByzText", "ByzTopology", "ByzWorkload",
      ]),
    .target(
      name: "ByzSweep",
      dependencies: [
        "ByzAdversary", "ByzFields", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzPython", "ByzRecord", "ByzReport",
        "ByzSystem", "ByzText", "ByzTopology", "ByzWorkload",
      ]),
    .target(
      name: "ByzCommandLine",
      dependencies: [
        "ByzFields", "ByzKeys", "ByzLaunch", "ByzProtocol", "ByzPython", "ByzRecord", "ByzSystem", "ByzText",
        "ByzTopology", "ByzWorkload", argumentParser,
      ]),
    .executableTarget(
      name: "byzsgd",
      dependencies: [
        "ByzAdversary", "ByzCommandLine", "ByzFields", "ByzKeys", "ByzLaunch", "ByzNode", "ByzNumerics", "ByzPOSIX",
        "ByzProtocol", "ByzPython", "ByzRecord", "ByzReport", "ByzSimulation", "ByzSweep", "ByzSystem", "ByzText",
        "ByzTopology", "ByzTransport", "ByzWeb", "ByzWorkload", argumentParser, logging,
      ]),
    .executableTarget(
      name: "byzsgd-bench",
      dependencies: [
        "ByzAggregation", "ByzCommandLine", "ByzKeys", "ByzLaunch", "ByzNumerics", "ByzPOSIX", "ByzProtocol",
        "ByzPython", "ByzRecord", "ByzSwarm", "ByzSystem", "ByzText", "ByzTopology", "CZeroMQ",
        argumentParser,
      ]),

    .testTarget(name: "TestSupport"),
    .testTarget(name: "ByzTextTests", dependencies: ["ByzText"]),
    .testTarget(name: "ByzNumericsTests", dependencies: ["ByzNumerics", "TestSupport"]),
    .testTarget(name: "ByzAggregationTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzText", "CKernels"]),
    .testTarget(
      name: "ByzProtocolTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol"], exclude: ["Transcripts"]
    ),
    .testTarget(
      name: "ByzAdversaryTests",
      dependencies: ["ByzAdversary", "ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzText"]),
    .testTarget(name: "ByzSystemTests", dependencies: ["ByzSystem", "TestSupport"]),
    .testTarget(name: "ByzWebTests", dependencies: ["ByzSystem", "ByzWeb"]),
    .testTarget(
      name: "ByzWorkloadTests",
      dependencies: ["ByzAggregation", "ByzNumerics", "ByzText", "ByzWorkload", "CZlib", "TestSupport"]),
    .testTarget(
      name: "ByzPythonTests",
      dependencies: ["ByzAggregation", "ByzNumerics", "ByzPython", "ByzText", "ByzWorkload", "TestSupport"]),
    .testTarget(name: "ByzKeysTests", dependencies: ["ByzKeys", "ByzNumerics", "CZeroMQ", "TestSupport"]),
    .testTarget(
      name: "ByzTopologyTests",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzFields", "ByzKeys", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzPython",
        "ByzReport", "ByzText", "ByzTopology", "ByzWorkload", "TestSupport",
      ]),
    .testTarget(
      name: "ByzTransportTests",
      dependencies: [
        "ByzAggregation", "ByzKeys", "ByzNumerics", "ByzProtocol", "ByzTransport", "CZeroMQ", "TestSupport",
      ]),
    .testTarget(
      name: "ByzMetricsTests",
      dependencies: ["ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzSystem", "ByzWorkload", "TestSupport"]),
    .testTarget(
      name: "ByzRecordTests",
      dependencies: [
        "ByzKeys", "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzRecord", "ByzReport", "ByzSystem", "ByzText",
        "ByzTopology", "ByzTransport", "ByzWorkload", "TestSupport",
      ]),
    .testTarget(
      name: "ByzReportTests",
      dependencies: [
        "ByzMetrics", "ByzNumerics", "ByzProtocol", "ByzRecord", "ByzReport", "ByzSystem", "ByzText", "ByzTopology",
        "ByzWeb", "ByzWorkload", "TestSupport",
      ]),
    .testTarget(
      name: "ByzNodeTests",
      dependencies: [
        "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRecord", "ByzSystem", "ByzTopology", "ByzTransport", "ByzWeb",
        "TestSupport", logging,
      ]),
    .testTarget(
      name: "ByzLaunchTests",
      dependencies: [
        "ByzFields", "ByzKeys", "ByzLaunch", "ByzNumerics", "ByzProtocol", "ByzRecord", "ByzSystem", "ByzTopology",
        "ByzTransport", "TestSupport",
      ]),
    .testTarget(
      name: "ByzSimulationTests",
      dependencies: [
        "ByzAdversary", "ByzAggregation", "ByzFields", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzRecord",
        "ByzSimulation", "ByzSwarm", "ByzSystem", "ByzText", "ByzTopology", "ByzWorkload", "TestSupport",
      ]),
    .testTarget(
      name: "ByzSweepTests",
      dependencies: ["ByzFields", "ByzRecord", "ByzReport", "ByzSweep", "ByzText", "ByzTopology", "TestSupport"]),
    .testTarget(name: "ByzWireTests", dependencies: ["ByzAggregation", "ByzNumerics", "ByzProtocol", "ByzTransport"]),
    .testTarget(name: "FuzzingTests", dependencies: fuzzed + ["TestSupport"], exclude: ["Fuzzer", "Corpus"]),
    .testTarget(
      name: "CommandSupport", dependencies: ["ByzKeys", "ByzProtocol", "ByzRecord", "TestSupport", "byzsgd"]),
    .testTarget(name: "SmokeTests", dependencies: ["ByzRecord", "CommandSupport", "TestSupport"]),

    .testTarget(name: "SimulatorTierTests", dependencies: ["ByzSimulationTests", "byzsgd-bench"], exclude: ["Pinned"]),
    .testTarget(name: "ViewerTests", dependencies: ["ByzRecord", "CommandSupport", "TestSupport"]),
    .testTarget(
      name: "CommandTests",
      dependencies: [
        "ByzAggregation", "ByzKeys", "ByzLaunch", "ByzMetrics", "ByzNode", "ByzNumerics", "ByzProtocol", "ByzPython",
        "ByzRecord", "ByzSystem", "ByzText", "ByzTopology", "ByzTransport", "ByzWorkload", "CSodium", "CZeroMQ",
        "TestSupport", "CommandSupport", "byzsgd-bench",
      ]),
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
      name: "fuzz", dependencies: fuzzed, path: "Tests/FuzzingTests", exclude: ["CorpusTests.swift", "Corpus"]))
}

/// These read topologies, keep records, call the system, and talk to Python and to people, which is fast enough without
/// optimization. Optimizing them would take longer than building all the rest.
let unoptimized = [
  "ByzFields", "ByzSystem", "ByzWeb", "ByzPython", "ByzKeys", "ByzTopology", "ByzRecord", "ByzReport", "ByzLaunch",
  "ByzSwarm", "ByzSweep", "ByzCommandLine", "byzsgd",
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
