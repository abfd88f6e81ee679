// swift-tools-version: 6.2
import PackageDescription

/// The libFuzzer driver. Build it with `run`, which makes the main package instrument its modules.
let package = Package(
    name: "fuzzing",
    dependencies: [.package(name: "ingestd", path: "../..")],
    targets: [
        .executableTarget(
            name: "Fuzz", dependencies: [.product(name: "FuzzTargets", package: "ingestd")],
            linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])])
    ],
    swiftLanguageModes: [.v6]
)
