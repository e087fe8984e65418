import ByzNumerics
import Foundation
import Testing

@Suite struct HelperThreadsTests {
  @Test func workForOthersIsAccountedFor() {
    @Sendable func compute() {
      let start = clock()
      while clock() - start < CLOCKS_PER_SEC / 1000 {}
    }
    let before = HelperThreads.cpuSeconds
    let isOver = DispatchSemaphore(value: 0)
    let caller = pthread_self()
    Thread {
      HelperThreads.work(for: caller, compute)
      isOver.signal()
    }.start()
    isOver.wait()
    #expect(HelperThreads.cpuSeconds > before)
  }
}
