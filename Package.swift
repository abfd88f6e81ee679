// swift-tools-version: 6.2
import PackageDescription

/// Targets are listed leaf first. ARCHITECTURE.md has the layers, and the job of each module.
let package = Package(
    name: "ingestd",
    products: [
        .executable(name: "ingestd", targets: ["ingestd"]),
        .executable(name: "ingest-cli", targets: ["ingest-cli"]),
        .library(name: "Multiformats", targets: ["Multiformats"]),
        .library(name: "Chunker", targets: ["Chunker"]),
        .library(name: "Importer", targets: ["Importer", "FileImport"]),
        .library(name: "ShardPlanner", targets: ["ShardPlanner"]),
        .library(name: "IngestClient", targets: ["IngestClient"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-algorithms", from: "1.2.1"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-extras", from: "1.35.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        // C modules
        .target(name: "CShims", dependencies: ["CLibcrypto"]),
        .target(name: "CGaloisField"),
        .target(name: "CProcess"),
        .systemLibrary(name: "CFileSystems"),
        .systemLibrary(
            name: "CLibcrypto", pkgConfig: "libcrypto", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
        .target(name: "CSHA256", dependencies: ["CLibcrypto"]),
        .target(name: "WebAssets", exclude: ["Description", "WebUI"]),

        // Swift modules
        .target(name: "AsyncSupport"),
        .target(name: "Multiformats", dependencies: ["CLibcrypto", "CSHA256"]),
        .target(name: "PathAttributes"),
        .target(name: "Spill"),
        .target(name: "Chunker"),
        .target(name: "Zstandard"),
        .target(name: "Importer", dependencies: ["Chunker", "Multiformats", "Spill"]),
        .target(name: "SystemCodecs"),
        .target(
            name: "Unpacking",
            dependencies: ["CZlib", "Importer", "Spill", "SystemCodecs", "Zstandard"]),
        .target(name: "ShardPlanner", dependencies: ["Multiformats"]),
        .target(
            name: "Pinset",
            dependencies: [
                "Multiformats", "ShardPlanner",
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "PosixIO",
            dependencies: [
                "AsyncSupport", "CShims", "Spill",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "DequeModule", package: "swift-collections"),
            ]),
        .target(
            name: "SharedBuffers",
            dependencies: ["PosixIO", .product(name: "NIOCore", package: "swift-nio")]),
        .target(
            name: "Hashing", dependencies: ["AsyncSupport", "CSHA256", "Multiformats", "PosixIO"]),
        .target(
            name: "IngestAPI", dependencies: ["CShims", "Importer", "Multiformats", "ShardPlanner"]),
        .target(
            name: "S3Protocol",
            dependencies: [
                "CLibcrypto", "CSHA256", "CZlib", "IngestAPI", "Multiformats", "PathAttributes",
            ]),
        .target(
            name: "ImportPipeline",
            dependencies: [
                "Chunker", "Hashing", "Importer", "Multiformats", "PosixIO", "Spill", "Unpacking",
            ]),
        .target(
            name: "EtcdClient",
            dependencies: [
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ]),
        .target(
            name: "DatasetIndex",
            dependencies: [
                "Multiformats", "Spill",
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "DatasetEditing",
            dependencies: [
                "AsyncSupport", "Chunker", "Importer", "Multiformats", "PathAttributes", "Spill",
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "ErasureCoding",
            dependencies: [
                "CGaloisField", "Multiformats", "PosixIO", "ShardPlanner", "ShardStorage",
                "SharedBuffers",
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "ShardStorage",
            dependencies: [
                "AsyncSupport", "Hashing", "Multiformats", "Pinset", "PosixIO", "ShardPlanner",
                "SharedBuffers", "Spill", "Zstandard",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "PeerRuntime",
            dependencies: [
                "AsyncSupport", "CLibcrypto", "Multiformats", "Pinset", "PosixIO", "ShardPlanner",
                "ShardStorage",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "ShardReading",
            dependencies: [
                "AsyncSupport", "DatasetIndex", "ErasureCoding", "Hashing", "Importer",
                "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "ShardPlanner", "ShardStorage",
                "SharedBuffers", "Spill",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "ClusterCore",
            dependencies: [
                "AsyncSupport", "DatasetIndex", "ErasureCoding", "Hashing", "Multiformats",
                "PeerRuntime", "Pinset", "PosixIO", "ShardPlanner", "ShardReading", "ShardStorage",
                "Spill",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "ReplicatedLog",
            dependencies: [
                "AsyncSupport", "CFileSystems", "EtcdClient", "Multiformats", "PeerRuntime",
                "Pinset", "PosixIO",
                "ShardPlanner",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "GRDB", package: "GRDB.swift"),
                .product(name: "Logging", package: "swift-log"),
            ]),
        .target(
            name: "PeerTransport",
            dependencies: [
                "AsyncSupport", "CLibcrypto", "ClusterCore", "Multiformats", "PeerRuntime",
                "Pinset", "PosixIO", "ShardPlanner", "ShardStorage", "SharedBuffers",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ]),
        .target(
            name: "EtcdSupervisor",
            dependencies: [
                "AsyncSupport", "ClusterCore", "EtcdClient", "Multiformats", "PeerRuntime",
                "PeerTransport", "Pinset", "PosixIO", "ReplicatedLog",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Logging", package: "swift-log"),
            ]),
        .target(
            name: "Recovery",
            dependencies: [
                "ClusterCore", "DatasetIndex", "ErasureCoding", "EtcdSupervisor", "IngestAPI",
                "Multiformats", "PeerRuntime", "Pinset",
                "PosixIO", "ReplicatedLog", "ShardPlanner", "ShardStorage", "Spill",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "Telemetry",
            dependencies: [
                "IngestAPI", "Multiformats",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ]),
        .target(
            name: "EditService",
            dependencies: [
                "AsyncSupport", "Chunker", "ClusterCore", "DatasetEditing", "DatasetIndex",
                "ImportPipeline", "Importer",
                "IngestAPI", "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "ShardPlanner",
                "ShardReading", "ShardStorage", "Spill",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "UploadService",
            dependencies: [
                "AsyncSupport", "CZlib", "ClusterCore", "DatasetEditing", "DatasetIndex",
                "EditService", "ErasureCoding", "ImportPipeline", "Importer", "IngestAPI",
                "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "S3Protocol", "ShardPlanner",
                "ShardReading", "ShardStorage", "Spill", "Unpacking",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "Algorithms", package: "swift-algorithms"),
            ]),
        .target(
            name: "IngestServer",
            dependencies: [
                "AsyncSupport", "CLibcrypto", "CZlib", "ClusterCore", "DatasetEditing",
                "EditService", "ErasureCoding", "EtcdSupervisor", "Hashing", "ImportPipeline",
                "Importer", "IngestAPI", "Multiformats", "PeerRuntime",
                "PeerTransport", "Pinset", "PosixIO", "ReplicatedLog", "S3Protocol", "ShardPlanner",
                "ShardReading", "ShardStorage", "SharedBuffers", "Spill", "Telemetry", "Unpacking",
                "UploadService", "WebAssets",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "HummingbirdHTTP2", package: "hummingbird"),
                .product(name: "HummingbirdTLS", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOHTTPTypes", package: "swift-nio-extras"),
                .product(name: "NIOHTTPTypesHTTP1", package: "swift-nio-extras"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ]),
        .target(
            name: "ImportService",
            dependencies: [
                "AsyncSupport", "Chunker", "DatasetEditing", "EditService", "FileImport",
                "ImportPipeline", "Importer", "IngestAPI", "IngestServer", "Multiformats",
                "PathAttributes",
                "PeerRuntime", "Pinset", "PosixIO", "S3Protocol", "ShardPlanner", "ShardReading",
                "ShardStorage", "Spill", "Unpacking", "UploadService",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        .target(
            name: "IPFSServer",
            dependencies: [
                "AsyncSupport", "ClusterCore", "ImportPipeline", "Importer", "IngestAPI",
                "IngestServer", "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "ShardPlanner",
                "ShardReading", "ShardStorage", "Spill", "Telemetry", "UploadService",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "HummingbirdHTTP2", package: "hummingbird"),
                .product(name: "HummingbirdTLS", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ]),
        .target(
            name: "S3Server",
            dependencies: [
                "AsyncSupport", "Chunker", "DatasetEditing", "EditService", "ImportPipeline",
                "Importer", "IngestAPI", "IngestServer", "Multiformats", "PathAttributes",
                "PeerRuntime", "PeerTransport", "Pinset", "PosixIO", "S3Protocol", "ShardPlanner",
                "ShardReading", "ShardStorage", "UploadService",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "FileImport",
            dependencies: [
                "CFileSystems", "Chunker", "ImportPipeline", "Importer", "Multiformats", "PosixIO",
                "Spill", "Unpacking",
            ]),
        .target(
            name: "IngestClient",
            dependencies: [
                "AsyncSupport", "CFileSystems", "DatasetIndex", "FileImport", "Hashing",
                "ImportPipeline", "Importer", "IngestAPI", "Multiformats", "PosixIO",
                "ShardPlanner", "SharedBuffers", "Spill",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        .executableTarget(
            name: "ingest-cli",
            dependencies: [
                "CProcess", "CShims", "FileImport", "ImportPipeline", "Importer", "IngestAPI",
                "IngestClient", "Multiformats", "PosixIO", "S3Protocol", "ShardPlanner", "Spill",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ]),
        .executableTarget(
            name: "ingestd",
            dependencies: [
                "IPFSServer", "ImportService",
                "AsyncSupport", "CProcess", "CShims", "ClusterCore", "EditService", "ErasureCoding",
                "EtcdClient",
                "EtcdSupervisor", "ImportPipeline", "IngestAPI", "IngestServer", "Multiformats",
                "PeerRuntime", "PeerTransport", "Pinset", "PosixIO", "Recovery", "ReplicatedLog",
                "S3Server",
                "ShardPlanner", "ShardReading", "ShardStorage", "Spill", "Telemetry",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
                .product(name: "Yams", package: "Yams"),
            ]),

        // Tests and benchmarks
        .target(name: "SeededRandom", path: "Tests/SeededRandom"),
        .target(
            name: "CapacityOracle", dependencies: ["Multiformats", "SeededRandom", "ShardPlanner"],
            path: "Tests/CapacityOracle"),
        .executableTarget(
            name: "CapacityBenchmark", dependencies: ["CapacityOracle"],
            path: "benchmarks/Sources/CapacityBenchmark"),
        .executableTarget(
            name: "ClusterSimulation",
            dependencies: [
                "ClusterCore", "EtcdClient", "EtcdSupervisor", "Multiformats", "PeerRuntime",
                "Pinset", "SeededRandom", "ShardPlanner", "ShardStorage",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ], path: "Tests/ClusterSimulation"),
        .target(
            name: "FuzzTargets",
            dependencies: [
                "DatasetEditing", "DatasetIndex", "ErasureCoding", "FileImport", "IPFSServer",
                "ImportPipeline",
                "Importer", "IngestAPI", "Multiformats", "PeerRuntime", "Pinset", "PosixIO",
                "S3Protocol", "SeededRandom", "ShardPlanner", "ShardReading", "ShardStorage",
                "Spill", "Unpacking", "UploadService", "VectorInputs",
                .product(name: "NIOCore", package: "swift-nio"),
            ], path: "Tests/FuzzTargets"),
        .target(
            name: "VectorInputs", dependencies: ["Importer", "Multiformats", "Unpacking"],
            path: "Tests/VectorInputs", exclude: ["Vectors"]),
        // These fixtures use `@testable import`, which only test targets can do in a release build.
        .testTarget(
            name: "LogTestSupport",
            dependencies: [
                "EtcdClient", "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "ReplicatedLog",
                "SeededRandom", "ShardPlanner",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ]),
        .testTarget(
            name: "StorageTestSupport",
            dependencies: [
                "Multiformats", "Pinset", "PosixIO", "ShardPlanner", "ShardStorage", "Spill",
            ]),
        .testTarget(name: "ArchitectureTests"),
        .testTarget(name: "AsyncSupportTests", dependencies: ["AsyncSupport"]),
        .testTarget(name: "ChunkerTests", dependencies: ["Chunker", "VectorInputs"]),
        .testTarget(
            name: "ClusterCoreTests",
            dependencies: [
                "AsyncSupport", "ClusterCore", "ErasureCoding", "Multiformats", "PeerRuntime",
                "Pinset", "PosixIO", "Recovery", "ReplicatedLog", "SeededRandom", "ShardPlanner",
                "ShardStorage", "StorageTestSupport",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .testTarget(name: "ClusterSimulationTests", dependencies: ["ClusterSimulation"]),
        .testTarget(
            name: "DatasetEditingTests",
            dependencies: ["DatasetEditing", "Importer", "Multiformats", "SeededRandom", "Spill"]),
        .testTarget(
            name: "DatasetIndexTests", dependencies: ["DatasetIndex", "Multiformats", "Spill"]),
        .testTarget(
            name: "EditServiceTests",
            dependencies: [
                "AsyncSupport", "ClusterCore", "DatasetEditing", "DatasetIndex", "EditService",
                "ImportPipeline", "Importer", "IngestAPI", "Multiformats", "PeerRuntime", "Pinset",
                "PosixIO", "ReplicatedLog", "SeededRandom", "ShardPlanner", "ShardReading",
                "ShardStorage", "Spill",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .testTarget(
            name: "ErasureCodingTests",
            dependencies: [
                "ErasureCoding", "Multiformats", "ShardPlanner", "ShardStorage", "VectorInputs",
                .product(name: "NIOCore", package: "swift-nio"),
            ], exclude: ["Vectors"]),
        .testTarget(
            name: "EtcdSupervisorTests",
            dependencies: [
                "AsyncSupport", "EtcdClient", "EtcdSupervisor", "LogTestSupport", "Multiformats",
                "PeerRuntime", "PeerTransport", "Pinset", "PosixIO", "ReplicatedLog",
                "SeededRandom", "StorageTestSupport",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Logging", package: "swift-log"),
            ]),
        .testTarget(
            name: "FuzzTargetsTests", dependencies: ["FuzzTargets", "SeededRandom", "VectorInputs"]),
        .testTarget(
            name: "HashingTests",
            dependencies: ["CSHA256", "Hashing", "Multiformats", "PosixIO", "SeededRandom"]),
        .testTarget(
            name: "ImportPipelineTests",
            dependencies: [
                "ImportPipeline", "Importer", "Multiformats", "PosixIO", "ShardPlanner", "Spill",
                "VectorInputs",
            ]),
        .testTarget(
            name: "ImporterTests",
            dependencies: [
                "Chunker", "Importer", "Multiformats", "SeededRandom", "Spill", "VectorInputs",
            ]),
        .testTarget(
            name: "IngestAPITests",
            dependencies: ["Chunker", "Importer", "IngestAPI", "Multiformats", "SeededRandom"]),
        .testTarget(
            name: "IngestCLITests",
            dependencies: [
                "FileImport", "ImportPipeline", "Importer", "IngestAPI", "IngestClient",
                "Multiformats", "PosixIO", "SeededRandom", "ShardPlanner", "Spill", "Unpacking",
                "VectorInputs", "ingest-cli",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ]),
        .testTarget(
            name: "IngestClientTests",
            dependencies: [
                "AsyncSupport", "ImportPipeline", "IngestAPI", "IngestClient", "LogTestSupport",
                "Multiformats", "PosixIO",
            ]),
        .testTarget(
            name: "IngestServerTests",
            dependencies: [
                "ClusterCore", "IngestAPI", "IngestClient", "IngestServer", "Multiformats",
                "PeerRuntime", "Pinset", "Telemetry",
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOEmbedded", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOHTTPTypes", package: "swift-nio-extras"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        .testTarget(
            name: "MultiformatsTests",
            dependencies: [
                "CLibcrypto", "CSHA256", "Multiformats", "SeededRandom", "VectorInputs",
            ], exclude: ["Vectors"]),
        .testTarget(
            name: "PeerRuntimeTests",
            dependencies: [
                "Multiformats", "PeerRuntime", "Pinset", "PosixIO", "SeededRandom", "ShardPlanner",
                "ShardStorage", "StorageTestSupport",
            ]),
        .testTarget(
            name: "PeerTransportTests",
            dependencies: [
                "AsyncSupport", "Multiformats", "PeerRuntime", "PeerTransport", "PosixIO",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOEmbedded", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        .testTarget(
            name: "PinsetTests",
            dependencies: ["Multiformats", "Pinset", "SeededRandom", "ShardPlanner"],
            exclude: ["Scenarios", "Vectors"]),
        .testTarget(name: "PosixIOTests", dependencies: ["CLibcrypto", "PosixIO", "Spill"]),
        .testTarget(
            name: "RecoveryTests",
            dependencies: [
                "ClusterCore", "Multiformats", "Pinset", "Recovery", "SeededRandom", "ShardPlanner",
                "ShardStorage",
            ]),
        .testTarget(
            name: "ReplicatedLogTests",
            dependencies: [
                "EtcdClient", "LogTestSupport", "Multiformats", "PeerRuntime", "Pinset",
                "ReplicatedLog", "ShardPlanner",
                .product(name: "GRDB", package: "GRDB.swift"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ]),
        .testTarget(
            name: "S3ProtocolTests", dependencies: ["IngestAPI", "S3Protocol"], exclude: ["Vectors"]
        ),
        .testTarget(
            name: "ShardPlannerTests",
            dependencies: ["CapacityOracle", "Multiformats", "SeededRandom", "ShardPlanner"],
            exclude: ["Vectors"]),
        .testTarget(
            name: "ShardReadingTests",
            dependencies: [
                "ErasureCoding", "Multiformats", "Pinset", "PosixIO", "ShardPlanner",
                "ShardReading", "ShardStorage",
                "Spill", "StorageTestSupport",
                .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .testTarget(
            name: "ShardStorageTests",
            dependencies: [
                "AsyncSupport", "Multiformats", "Pinset", "PosixIO", "SeededRandom", "ShardPlanner",
                "ShardStorage", "SharedBuffers", "Spill", "StorageTestSupport", "VectorInputs",
                .product(name: "NIOCore", package: "swift-nio"),
            ], exclude: ["Vectors"]),
        .testTarget(name: "SpillTests", dependencies: ["SeededRandom", "Spill"]),
        .testTarget(
            name: "TelemetryTests",
            dependencies: [
                "Telemetry",
                .product(name: "CoreMetrics", package: "swift-metrics"),
            ]),
        .testTarget(
            name: "UnpackingTests",
            dependencies: [
                "CZlib", "Importer", "SeededRandom", "Spill", "Unpacking", "VectorInputs",
                "Zstandard",
            ]),
        .testTarget(
            name: "UploadServiceTests",
            dependencies: [
                "CZlib", "IngestAPI", "Multiformats", "ShardPlanner", "ShardReading", "Spill",
                "Unpacking", "UploadService",
            ]),
        .testTarget(name: "ZstandardTests", dependencies: ["Zstandard"]),
        .testTarget(
            name: "ingestdTests",
            dependencies: [
                "AsyncSupport", "CZlib", "FileImport", "IPFSServer", "ImportService",
                "SeededRandom", "Unpacking", "VectorInputs",
                "ClusterCore", "EditService", "EtcdClient", "EtcdSupervisor", "Importer",
                "IngestAPI", "IngestServer", "Multiformats", "PeerRuntime", "Pinset", "Recovery",
                "ShardPlanner", "S3Protocol", "S3Server", "ShardReading", "Spill", "UploadService",
                "IngestClient", "ingestd",
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOEmbedded", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "Yams", package: "Yams"),
            ]),
        .executableTarget(
            name: "PinsetBenchmark",
            dependencies: [
                "CShims", "ClusterCore", "Multiformats", "PeerRuntime", "Pinset", "PosixIO",
                "Recovery", "ReplicatedLog", "SeededRandom", "ShardPlanner", "ShardStorage",
            ], path: "benchmarks/Sources/PinsetBenchmark"),
    ],
    swiftLanguageModes: [.v6]
)

// `Scripts/build` compiles both programs in one invocation, and `--product` accepts only one name.
// The targets with a path of their own are test helpers and benchmarks.
if Context.environment["INGEST_PROGRAMS_ONLY"] != nil {
    package.targets.removeAll { $0.isTest || $0.path != nil }
}
if Context.environment["INGEST_NO_BENCHMARKS"] != nil {
    package.targets.removeAll { $0.path?.hasPrefix("benchmarks/") == true }
}

// `Tests/Fuzzing/run` links instrumented modules. Other builds must not have unsafe flags.
if Context.environment["INGEST_FUZZING"] != nil {
    package.targets.append(
        .executableTarget(
            name: "Fuzz", dependencies: ["FuzzTargets"], path: "Tests/Fuzzing/Driver",
            linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]))
    for target in package.targets where target.type == .regular {
        target.swiftSettings = [.unsafeFlags(["-sanitize=fuzzer,address", "-parse-as-library"])]
    }
}
