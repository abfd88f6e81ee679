import ArgumentParser
import ErasureCoding
import Logging
import Multiformats
import PosixIO
import ShardPlanner
import ShardStorage

struct ReassembleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reassemble",
        abstract:
            "Restore a plain CAR from the fragments of a shard or a compressed shard, offline.",
        discussion: """
            Any K fragments of a shard stored with --erasure K+M are sufficient, in any order. \
            Additional fragments replace corrupt ones. A compressed shard is decompressed. Every \
            block is verified against its CID.

            Examples:
              ingestd reassemble a.car b.car c.car d.car -o shard.car
              ingestd reassemble compressed.car -o shard.car
            """)

    @Argument(
        help: ArgumentHelp(
            "Fragment files of one shard, or one compressed shard file.", valueName: "fragment"))
    var fragments: [String]

    @Option(name: .shortAndLong, help: "The CAR file to create. It must not exist.")
    var output: String

    @Flag(help: "Restore the shard file as it was stored, without decompressing it.")
    var keepCompressed = false

    func run() async throws {
        guard try FileSystem.loadStatus(output, followingLinks: false) == nil else {
            throw ReassemblyError.outputExists(path: output)
        }
        for path in fragments {
            // `Reassembly` reports what is wrong with any other file.
            guard let shard = try? ShardExpansion(path: path), (try? shard.isCompressed) == true
            else { continue }
            guard fragments.count == 1, !keepCompressed else {
                throw ValidationError(
                    "\(path) is a compressed shard as stored, not a fragment; to decompress it, "
                        + "pass only this file, without --keep-compressed")
            }
            return try await expand(shard)
        }
        let log = Logger.daemon(.warning, isJSON: false)
        let reassembly = try Reassembly(paths: fragments) { log.warning("\($0)") }
        try await withPartialFile { path in
            try reassembly.save(to: path)
            let (trailer, shard) = (reassembly.trailer, try ShardExpansion(path: path))
            if !keepCompressed, try shard.isCompressed { return try await expand(shard) }
            try publish(path)
            print("reassembled shard \(trailer.shard) (\(trailer.layout.shardByteCount) bytes)")
        }
    }

    private func expand(_ shard: ShardExpansion) async throws {
        try await withPartialFile { path in
            let plain = try await shard.expand(into: path)
            try publish(path)
            print(
                "decompressed shard \(shard.shard) to \(plain.cid) (\(plain.fileByteCount) bytes)")
        }
    }

    private func publish(_ path: String) throws {
        try FileSystem.rename(path, to: output)
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: output))
    }

    private func withPartialFile(_ body: (String) async throws -> Void) async throws {
        let path = "\(output).\(UInt32.random(in: 0...UInt32.max)).partial"
        // The file is usually gone, and otherwise the first error is the one to report.
        defer { _ = try? FileSystem.removeFile(path) }
        try await body(path)
    }
}
