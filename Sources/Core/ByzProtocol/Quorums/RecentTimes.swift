import ByzNumerics

/// The last few durations. An outlier, as after a lost link, hardly changes their median.
package struct RecentTimes {
  private var times: [Duration] = []
  package private(set) var median: Duration?
  private static let maxCount = 9

  package init() {}

  package var count: Int { times.count }
  var last: Duration? { times.last }
  var shortest: Duration? { times.min() }

  package mutating func record(_ time: Duration) {
    if times.count == Self.maxCount { times.removeFirst() }
    times.append(time)
    median = times.upperMedian
  }
}

extension Duration {
  var wholeMilliseconds: Int { Int(self / .milliseconds(1)) }
  var wholeMicroseconds: Int { Int(self / .microseconds(1)) }
}
