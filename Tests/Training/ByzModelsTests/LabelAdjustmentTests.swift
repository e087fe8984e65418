import ByzNumerics
import ByzProtocol
import Foundation
import Testing

@testable import ByzModels

@Suite struct LabelAdjustmentTests {
  private func adjustment(_ own: [Int], public: [Int]? = nil, to reference: [Double]) -> LabelAdjustment? {
    LabelAdjustment(ClassCounts(own: own, public: `public`)!, to: reference)
  }

  /// With 810 and 160 examples and equal shares, the classes are drawn as 3 to 2.
  @Test func theOffsetsMakeUpForWhatDrawingLeaves() throws {
    let found = try #require(adjustment([810, 160], to: [0.5, 0.5]))
    let drawn = zip(found.weights, [81.0, 16]).map { $0 * $1 / 97 }
    #expect(zip(drawn, [0.6, 0.4]).allSatisfy { abs($0 - $1) < 1e-9 })
    #expect(zip(found.offsets, [1.2, 0.8]).allSatisfy { abs(Double($0) - log($1)) < 1e-6 })
  }

  @Test func aSmallSiteWithMildSkewIsLeftAlone() {
    #expect(adjustment([66, 108], to: [0.75, 0.25]) == nil)
    #expect(adjustment([220, 0], to: [0.5, 0.5]) != nil)
  }

  @Test func onlyPublicExamplesAreDrawnMoreThanEightTimesAsOften() throws {
    let stray = try #require(adjustment([9_984, 16, 0], to: [0.9, 0.05, 0.05]))
    #expect(stray.weights.suffix(2) == [8, 8])
    #expect(abs(Double(stray.offsets[1]) - log(8 * 16 / 10_000 / 0.05)) < 1e-6)
    #expect(abs(Double(stray.offsets[2]) - log(2 / 10_000 / 0.05)) < 1e-6)
    let shared = try #require(adjustment([9_984, 0], public: [16, 16], to: [0.5, 0.5]))
    #expect(abs(shared.weights[1] * 16 / 10_016 - 2 / 12.0) < 1e-9)
  }

  /// Both sites have 25 examples of class 1. Only at the first one, all other rare classes have about as many.
  @Test func examplesThatLookLikeStrayLabelsAreNotDrawnMoreOften() throws {
    let reference = [Double](repeating: 0.2, count: 5)
    #expect(try #require(adjustment([9_900, 25, 20, 30, 25], to: reference)).weights.dropFirst() == [1, 1, 1, 1])
    #expect(try #require(adjustment([9_900, 25, 0, 50, 25], to: reference)).weights[1] == 8)
  }

  /// The site lacks 90 % of the reference. With offsets of log(1 / 500), its loss would hardly have a gradient.
  @Test func aSiteWithOneOfTenClassesStillTellsItFromTheOthers() throws {
    let found = try #require(adjustment([10_000] + Array(repeating: 0, count: 9), to: Array(repeating: 0.1, count: 10)))
    #expect(found.offsets.dropFirst().allSatisfy { abs(Double($0) - 5 * log(0.9)) < 0.02 })
  }

  @Test(arguments: [[0.5, 0.5], [0.998, 0.002], [0.6, 0.25, 0.1, 0.04, 0.009, 0.001]], [30, 3_000])
  func randomSamplesOfTheReferenceAreHardlyEverAdjusted(reference: [Double], size: Int) {
    var generator = SeededGenerator(seed: 1)
    let ends = reference.indices.map { reference[...$0].reduce(0, +) }
    let adjusted = (0..<200).count { _ in
      var counts = reference.map { _ in 0 }
      for number in (0..<size).map({ _ in Double(generator.uniform()) }) {
        counts[ends.firstIndex { number < $0 } ?? 0] += 1
      }
      return adjustment(counts, to: reference) != nil
    }
    #expect(adjusted <= 4)
  }

  @Test func aSiteIsWarnedOnceOfAScarceClassThatIsNotPublic() throws {
    let labels = try #require(LabelAdjuster(.adjusted, hasPublicExamples: true))
    labels.count(ClassCounts(own: [5, 5, 10], public: [0, 1, 0]))
    labels.adjust(to: ClassShares(proportionalTo: [1, 1, 1], isScarce: [false, true, true])!)
    var sample = GradientSample(gradient: Vector([0]), loss: 0)
    for _ in 0..<2 { labels.complete(&sample) }
    #expect(sample.classShares?.values == [0.25, 0.25, 0.5])
    #expect(sample.warnings.map { $0.prefix { $0 != "," } } == ["classes of the sites: too few have the class 2"])
  }

  @Test(arguments: [false, true]) func aSiteIsWarnedOnceIfItGetsNoReference(getsOne: Bool) throws {
    let labels = try #require(LabelAdjuster(.adjusted, hasPublicExamples: false))
    labels.count(ClassCounts(own: [5, 15]))
    var sample = GradientSample(gradient: Vector([0]), loss: 0)
    for step in 0..<200 {
      if getsOne, step == 20 { labels.adjust(to: ClassShares(proportionalTo: [1, 1])!) }
      labels.complete(&sample)
    }
    #expect(sample.warnings.map { $0.contains("labels are not adjusted") } == (getsOne ? [] : [true]))
  }

  @Test func balancedClassesShowNoShares() throws {
    let labels = try #require(LabelAdjuster(.classes, hasPublicExamples: true))
    labels.count(ClassCounts(own: [80, 15], public: [1, 1]))
    var sample = GradientSample(gradient: Vector([0]), loss: 0)
    labels.complete(&sample)
    #expect(sample.classShares == nil)
    #expect(labels.adjustment == adjustment([80, 15], public: [1, 1], to: [0.5, 0.5]))
  }
}
