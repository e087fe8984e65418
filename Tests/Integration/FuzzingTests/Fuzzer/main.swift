import Foundation

/// The entry point of libFuzzer, which calls `body` for each input. The arguments are its options, and directories of
/// known inputs.
@_silgen_name("LLVMFuzzerRunDriver")
private func runFuzzer(
  _ count: UnsafeMutablePointer<Int32>,
  _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>>,
  _ body: @convention(c) (UnsafePointer<UInt8>?, Int) -> Int32
) -> Int32

private enum Chosen {
  /// The target named by BYZSGD_FUZZ_TARGET. Without a valid name, prints all names and exits.
  static let target: FuzzTarget = {
    let name = getenv("BYZSGD_FUZZ_TARGET").map { String(cString: $0) }
    if let target = FuzzTarget.all.first(where: { $0.name == name }) { return target }
    print(FuzzTarget.all.map(\.name).joined(separator: "\n"))
    exit(name == nil ? 0 : 64)
  }()

  static func read(_ input: UnsafeRawBufferPointer) {
    Watchdog.inputs += 1
    Watchdog.isReading = true
    do { try target.read(input) } catch { fatalError("\(error)") }
    Watchdog.isReading = false
  }
}

/// Aborts the process if an input takes one to two seconds of CPU time. libFuzzer's own limit is for elapsed
/// time, which also grows while the host is busy or the process is stopped.
private enum Watchdog {
  nonisolated(unsafe) static var inputs = 0
  nonisolated(unsafe) static var isReading = false
  /// The value of `inputs` at the last signal.
  nonisolated(unsafe) private static var seen = 0

  static func start() {
    signal(SIGPROF) { _ in
      if Watchdog.isReading && Watchdog.inputs == Watchdog.seen {
        let message: StaticString = "The input takes more than a second of CPU time.\n"
        _ = Glibc.write(STDERR_FILENO, message.utf8Start, message.utf8CodeUnitCount)
        abort()
      }
      Watchdog.seen = Watchdog.inputs
    }
    let second = timeval(tv_sec: 1, tv_usec: 0)
    var timer = itimerval(it_interval: second, it_value: second)
    setitimer(Int32(ITIMER_PROF.rawValue), &timer, nil)
  }
}

let target = Chosen.target
if let directory = getenv("BYZSGD_FUZZ_SEEDS") {
  for (number, seed) in try target.seeds().enumerated() {
    try Data(seed).write(to: URL(filePath: "\(String(cString: directory))/seed-\(number)"))
  }
}
Watchdog.start()
var count = CommandLine.argc
var arguments = CommandLine.unsafeArgv
exit(
  runFuzzer(&count, &arguments) { bytes, count in
    Chosen.read(UnsafeRawBufferPointer(start: bytes, count: count))
    return 0
  })
