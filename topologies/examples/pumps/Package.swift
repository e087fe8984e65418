// swift-tools-version: 6.3
import PackageDescription

let package = Package(
  name: "pumps",
  // Outside of the clone, use .package(url:branch:) with the address from which you cloned ByzSGD.
  dependencies: [.package(name: "byzsgd", path: "../../..")],
  targets: [.executableTarget(name: "pumps", dependencies: [.product(name: "ByzSGD", package: "byzsgd")])]
)
