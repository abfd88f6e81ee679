import Foundation
import Testing

/// What the modules may import: the picture of RFC 0001, held against the sources.
struct ImportTests {
    /// Targets that must stay replayable: no disk, socket, clock, thread or system randomness.
    static let allowed: [String: Set<String>] = [
        "Multiformats": ["CLibcrypto", "CSHA256"],
        "PathAttributes": [],
        "Spill": [],
        "Chunker": [],
        "Importer": ["Chunker", "Multiformats", "Spill"],
        "Unpacking": ["CZlib", "Importer", "Spill", "SystemCodecs", "Zstandard"],
        "DatasetIndex": ["Algorithms", "Multiformats", "Spill"],
        "S3Protocol": [
            "CLibcrypto", "CSHA256", "CZlib", "IngestAPI", "Multiformats", "PathAttributes",
        ],
        "ShardPlanner": ["Multiformats"],
        "Pinset": ["Algorithms", "Multiformats", "ShardPlanner"],
    ]

    @Test(arguments: allowed.keys.sorted())
    func pureTargetsImportOnlyPureTargets(target: String) throws {
        for (file, module) in try imports(of: target) {
            #expect(Self.allowed[target]!.contains(module), "\(file) imports \(module)")
        }
    }

    @Test(arguments: allowed.keys.sorted())
    func pureTargetsHaveNoTasksClocksOrSystemRandomness(target: String) throws {
        let forbidden = [
            "Task {", "Task.", "ContinuousClock", "SuspendingClock", "SystemRandomNumberGenerator",
            ".random(in:", "DispatchQueue", "await ",
        ]
        for (file, text) in try Sources.files(of: target) {
            for line in text.split(separator: "\n") {
                if line.drop(while: { $0 == " " }).hasPrefix("//") { continue }
                for word in forbidden {
                    #expect(!line.contains(word), "\(file) uses \(word): \(line)")
                }
            }
        }
    }

    /// It awaits its caller's blocks, so the rule against `await` cannot apply to it.
    @Test func datasetEditingImportsNoInputOrOutput() throws {
        let allowed = [
            "Algorithms", "AsyncSupport", "Chunker", "Importer", "Multiformats", "PathAttributes",
            "Spill",
            "Synchronization",
        ]
        for (file, module) in try imports(of: "DatasetEditing") {
            #expect(allowed.contains(module), "\(file) imports \(module)")
        }
    }

    @Test func shellsDoNotReachAcross() throws {
        let adapters = [
            "AsyncHTTPClient", "EtcdClient", "GRDB", "Hummingbird", "IngestAPI", "NIOSSL",
        ]
        var never = [("IngestAPI", "NIOCore"), ("UploadService", "Hummingbird")]
        never += [("EditService", "Hummingbird"), ("EditService", "UploadService")]
        for workflows in ["ClusterCore", "PeerRuntime", "ShardReading"] {
            never += adapters.map { (workflows, $0) }
            never += [("IngestClient", workflows), ("ImportPipeline", workflows)]
        }
        for (target, module) in never {
            let found = try imports(of: target).filter { $0.module == module }
            #expect(found.isEmpty, "\(target) imports \(module) in \(found.map(\.file))")
        }
    }

    @Test func onlyTheDaemonImportsAnOptionalInterface() throws {
        let interfaces = ["IPFSServer", "ImportService", "S3Server"]
        for target in try Sources.targets() where target != "ingestd" {
            for (file, module) in try imports(of: target) {
                #expect(!interfaces.contains(module), "\(target)/\(file) imports \(module)")
            }
        }
    }

    private func imports(of target: String) throws -> [(file: String, module: String)] {
        try Sources.files(of: target).flatMap { file, text in
            text.split(separator: "\n").compactMap { line in
                let words = line.split(separator: " ")
                guard let at = words.firstIndex(of: "import"), at <= 1, at + 1 < words.count,
                    at == 0 || words[0].hasPrefix("@") || words[0] == "public"
                else { return nil }
                return (file, String(words[at + 1]))
            }
        }
    }
}
