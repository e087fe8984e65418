import ByzText
import Testing

@Suite struct SizeTests {
  @Test(arguments: [("0", 0), ("500M", 5e8), ("4Gi", 0x1p32), ("1T", 1e12)])
  func quantitiesAreRead(text: String, expected: Double) { #expect(bytes(inQuantity: text) == expected) }

  @Test(arguments: ["", "8", "Gi", "-1G", "1.5G", "4 Gi", "4GB", "99999999999G"])
  func otherTextIsRefused(text: String) { #expect(bytes(inQuantity: text) == nil) }
}
