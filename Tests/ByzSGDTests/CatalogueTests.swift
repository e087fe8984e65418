import ByzSGD
import TestSupport
import Testing

@Suite struct CatalogueTests {
  @Test(arguments: ["Sources/Houses.swift", "houses.yaml"]) func theArticleQuotesTheExample(file: String) throws {
    let article = try Repository.text(of: "Sources/ByzSGD/ByzSGD.docc/TrainingYourModel.md")
    #expect(try article.contains(Repository.text(of: "topologies/examples/houses/\(file)")))
  }

  @Test func theRulesNeedNoOtherImport() {
    let inputs = [[1, 5], [3, 3], [90, -70]].map { Vector($0) }
    let result = MinimumDiameterAveraging().aggregate(inputs, tolerating: 1)
    #expect(result.vector.elements == [2, 4])
    #expect(result.selected == [0, 1])
  }
}
