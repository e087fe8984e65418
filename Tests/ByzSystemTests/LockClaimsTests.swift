import Foundation
import TestSupport
import Testing

@testable import ByzSystem

/// Claims that other hosts, earlier boots and attackers leave.
@Suite(.timeLimit(.minutes(10))) struct LockClaimsTests {
  private let directory = TemporaryDirectory()
  private var claims: LockClaims { LockClaims(path: directory["lock"]) }
  private var foreign: String { directory["lock.claim_elsewhere_1_7"] }

  private func write(_ path: String, age: Int = 0) throws {
    try Data([0]).write(to: URL(filePath: path))
    try FileManager.default.setAttributes([.modificationDate: Date.now - Double(age)], ofItemAtPath: path)
  }

  /// The last age is that of a clock that was set back.
  @Test(arguments: [LockClaims.lease - 2, 3_600, -3_600]) func aClaimThatIsNotRenewedExpires(age: Int) throws {
    try write(foreign, age: age)
    #expect(try claims.take())
    #expect(claims.holder == getpid() && access(foreign, F_OK) != 0)
  }

  /// A link to a claim of this process stands for that of another host.
  @Test func aClaimThatIsRenewedExcludes() throws {
    try #require(try LockClaims(path: directory["other"]).take())
    let own = try #require(try FileManager.default.contentsOfDirectory(atPath: directory.path).first)
    try #require(link(directory[own], foreign) == 0)
    // Its process ID must not be signalled here.
    #expect(try !claims.take() && claims.holder == 0 && !claims.isAbandoned)
    #expect(try !FileLock(path: directory["lock"]).take())
  }

  /// The process ID was reused, the directory was copied, or an attacker wants that process to be signalled.
  @Test func aClaimThatItsProcessDoesNotHaveOpenIsVoid() throws {
    try #require(try LockClaims(path: directory["other"]).take())
    let own = try #require(try FileManager.default.contentsOfDirectory(atPath: directory.path).first)
    try write(directory[own.replacing("other", with: "lock").replacing("_\(getpid())_", with: "_\(getppid())_")])
    #expect(claims.holder == nil && claims.isAbandoned)
    #expect(try claims.take())
  }
}
