import ByzSystem
import ByzText
import CProcess
import Foundation

/// A Python process that runs a program. It ends when this object or this process ends.
final class PythonProcess {
  /// The memory file through which vectors are copied.
  let memory: OwnedDescriptor
  private let program: String
  private let socket: OwnedDescriptor
  private let process: ChildProcess
  let isSandboxed: Bool
  private var received = Data()
  /// Whether the program accepts requests with a `Descent`. That may differ between the nodes of a run.
  private(set) var descends = false
  /// Whether the program obeys `PrivateRun` and `Balance`. Another one would ignore them.
  private(set) var protects = false
  /// Whether the program may have test data, and validation data.
  private(set) var tests = true
  private(set) var validates = false

  private struct Greeting: Encodable {
    let version = 1
    let seed: UInt64
    var initialModel: String?
    let listsInputs = ProgramInputs.areListed
  }

  private struct ErrorReply: Decodable {
    let error: String
    let final: Bool?
    let continues: Bool?
    let isOutOfMemory: Bool?

    enum CodingKeys: String, CodingKey {
      case error, final, continues
      case isOutOfMemory = "out_of_memory"
    }
  }

  private struct Introduction: Decodable {
    let trained: PythonDescription
    let frozen, projections: [Double]
    let descends, protects, tests, validates: Bool

    private enum Key: CodingKey { case frozen, projections, descends, protects, tests, validates }

    init(from decoder: any Decoder) throws {
      trained = try PythonDescription(from: decoder)
      let fields = try decoder.container(keyedBy: Key.self)
      frozen = try fields.decodeIfPresent([Double].self, forKey: .frozen) ?? []
      projections = try fields.decodeIfPresent([Double].self, forKey: .projections) ?? []
      descends = try fields.decodeIfPresent(Bool.self, forKey: .descends) ?? false
      protects = try fields.decodeIfPresent(Bool.self, forKey: .protects) ?? false
      tests = try fields.decodeIfPresent(Bool.self, forKey: .tests) ?? true
      validates = try fields.decodeIfPresent(Bool.self, forKey: .validates) ?? false
    }
  }

  /// Starts a program with `options`, and waits for its description, which takes some seconds.
  static func start(_ source: ProgramSource, _ options: ProgramOptions, seed: UInt64) throws -> (
    PythonProcess, PythonDescription
  ) {
    try PermittedCode.check(source)
    if let advice = source.adviceOnScripts { throw PythonError(program: source.path, problem: advice, isFinal: true) }
    let process = try PythonProcess(source.path, options)
    let answer: Introduction = try process.ask(Greeting(seed: seed, initialModel: options.initialModel))
    if let problem = answer.trained.problem { throw process.error("its tensors \(problem)") }
    process.descends = answer.descends
    process.protects = answer.protects
    process.tests = answer.tests
    process.validates = answer.validates
    var description = answer.trained
    description.frozen = FrozenSamples(
      seed: seed, areFromFile: options.initialModel != nil, values: answer.frozen, projections: answer.projections)
    return (process, description)
  }

  static func startForFunctions() throws -> PythonProcess {
    let process = try PythonProcess("--functions", called: "Python")
    let _: PythonAcknowledgement = try process.ask(Greeting(seed: 0))
    return process
  }

  /// - Parameter name: the program's name in errors, if that is not its path.
  private init(_ path: String, _ options: ProgramOptions = ProgramOptions(), called name: String? = nil) throws {
    program = name ?? path
    let input: OwnedDescriptor
    do {
      memory = try OwnedDescriptor(result: byz_open_memory())
      (socket, input) = try OwnedDescriptor.socketPair()
    } catch {
      throw PythonError(program: path, problem: "cannot create its socket and memory: \(error)")
    }
    let sandbox = Confinement.current?.sandbox
    isSandboxed = sandbox != nil
    var variables = Self.withoutOwnLibraries(sandbox?.environment)
    variables["BYZSGD_PROCESSES"] = options.processes?.description
    variables["BYZSGD_WORKSPACE"] = try options.workspace.map { String(decoding: try JSON.text(of: $0), as: UTF8.self) }
    // A program may number its words or classes in the order of a set, which must be the same in all processes.
    variables["PYTHONHASHSEED"] = "0"
    if let workspace = options.workspace, workspace.app != nil {
      variables["OMP_NUM_THREADS"] = variables["OMP_NUM_THREADS"] ?? "\(workspace.threads)"
    }
    let python = try sandbox?.python(in: options.workspace, data: Confinement.current?.data ?? [])
    let command = (python ?? [Self.interpreter]) + [try PythonPackage.own().path, Confinement.location(of: path)]
    process = try ChildProcess(
      "\(Self.interpreter), the Python for \(name.map { _ in "your functions" } ?? path)", command + options.arguments,
      input: input.rawValue, output: memory.rawValue, errorOutput: sandbox?.errorOutput ?? STDERR_FILENO,
      environment: variables)
  }

  /// bubblewrap reports a signal as a shell does.
  private var exitReason: ExitReason? {
    guard isSandboxed, case .exited(let status) = process.exitReason, 129...192 ~= status else {
      return process.exitReason
    }
    return .signalled(status - 128)
  }

  private var exitText: String { "its process \(exitReason?.description ?? process.description)" }

  var isRunning: Bool {
    process.reap()
    return process.isRunning
  }

  /// Why it ended; nil if it runs, or has ended without an error.
  var failure: PythonError? {
    guard !isRunning, process.exitReason != .exited(0) else { return nil }
    // The program may have reported an exception.
    do { let _: PythonAcknowledgement = try Self.answer(in: try readLine(), of: program) } catch { return error }
    return error(exitText)
  }

  deinit { kill() }

  /// The warden of a sandbox first sweeps the program's files.
  private func kill() {
    if isSandboxed {
      shutdown(socket.rawValue, Int32(SHUT_RDWR))
      process.wait(atMostMilliseconds: ChildProcess.saveTimeout)
    }
    process.kill()
  }

  /// The Python interpreter: BYZSGD_PYTHON, or that of an active virtual environment, or the first one in PATH.
  static var interpreter: String {
    let environment = ProcessInfo.processInfo.environment
    return environment["BYZSGD_PYTHON"] ?? environment["VIRTUAL_ENV"].map { "\($0)/bin/python3" } ?? "python3"
  }

  /// `variables`, or those of this process, without the libraries that were copied to this host with the executable.
  static func withoutOwnLibraries(_ variables: [String: String]? = nil) -> [String: String] {
    var variables = variables ?? ProcessInfo.processInfo.environment
    guard let directory = try? parentDirectory(of: runningProgram()), let path = variables["LD_LIBRARY_PATH"] else {
      return variables
    }
    variables["LD_LIBRARY_PATH"] = libraryPath(path, without: "\(directory)/lib")
    return variables
  }

  /// The host's own part of LD_LIBRARY_PATH, which CUDA and environment modules need.
  static func libraryPath(_ path: String, without own: String) -> String? {
    path == own ? nil : String(path.trimmingPrefix("\(own):"))
  }

  /// - Parameters:
  ///   - files: paths whose descriptors precede the request, each with a space. A sandbox cannot open them.
  ///   - limit: after so many milliseconds without an answer, the process is killed.
  func ask<Answer: Decodable>(_ request: some Encodable, attaching files: [String] = [], within limit: Int? = nil)
    throws -> Answer
  {
    for path in files {
      let file: OwnedDescriptor
      do { file = try OwnedDescriptor(path, .readWrite) } catch {
        throw self.error("cannot open a vector for it: \(error)")
      }
      guard byz_send_with_file(socket.rawValue, " ", 1, file.rawValue) == 1 else { throw death() }
    }
    let encoder = JSONEncoder()
    encoder.keyEncodingStrategy = .convertToSnakeCase
    let line = try encoder.encode(request) + Data("\n".utf8)
    do { try socket.send(ArraySlice(line)) } catch { throw death() }
    let answer = try readLine(within: limit)
    try ProgramInputs.note(answer: answer)
    return try Self.answer(in: answer, of: program)
  }

  static func answer<Answer: Decodable>(in line: Data, of program: String) throws(PythonError) -> Answer {
    if let failure = try? JSONDecoder().decode(ErrorReply.self, from: line) {
      throw PythonError(
        program: program, problem: failure.error, isOverLimit: failure.isOutOfMemory ?? false,
        isFinal: failure.final ?? false, continues: failure.continues ?? false
      )
    }
    if let answer = try? JSONDecoder().decode(Answer.self, from: line) { return answer }
    let text = String(decoding: line.prefix(200), as: UTF8.self).sanitized
    throw PythonError(program: program, problem: "invalid answer '\(text)'")
  }

  private static let pollMilliseconds = 100

  /// Counts polls instead of reading a clock, so that a pause of the node or its host takes only one from `limit`.
  private func readLine(within limit: Int? = nil) throws(PythonError) -> Data {
    var waitedMilliseconds = 0
    while true {
      if let end = received.firstIndex(of: UInt8(ascii: "\n")) {
        defer { received = Data(received[(end + 1)...]) }
        return Data(received[..<end])
      }
      // A child of the program, such as one that loads data, keeps the socket open after the program died.
      var event = pollfd(fd: socket.rawValue, events: Int16(POLLIN), revents: 0)
      if case let ready = poll(&event, 1, Int32(Self.pollMilliseconds)), ready < 1, isRunning {
        if ready == 0, !process.isPaused { waitedMilliseconds += Self.pollMilliseconds }
        guard let limit, waitedMilliseconds > limit else { continue }
        kill()
        throw PythonError(program: program, problem: "it took longer than step_limit_ms: \(limit)", isOverLimit: true)
      }
      var buffer = [UInt8](repeating: 0, count: 1 << 16)
      let count = try? Errno.check(recv(socket.rawValue, &buffer, buffer.count, Int32(MSG_DONTWAIT)))
      guard let count, count > 0 else { throw death() }
      received += buffer[..<count]
    }
  }

  private func death() -> PythonError {
    process.wait(atMostMilliseconds: 2_000)
    var death = error(
      process.exitReason == .exited(127) ? "cannot start \(Self.interpreter)" : exitText)
    death.hasDied = true
    death.wasKilled = exitReason == .signalled(SIGKILL)
    return death
  }

  func error(_ problem: String) -> PythonError { PythonError(program: program, problem: problem) }
}

struct PythonAcknowledgement: Decodable {}
