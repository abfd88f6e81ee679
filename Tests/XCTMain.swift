import Testing

// The test runner. With this file present, SwiftPM skips XCTest discovery, which would need an index
// of every module. The package has no XCTest cases, so the XCTest pass of `swift test` does nothing.
if CommandLine.arguments.contains("swift-testing") {
    await Testing.__swiftPMEntryPoint() as Never
}
