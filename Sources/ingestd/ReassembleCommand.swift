import ArgumentParser
import ErasureCoding
import Logging
import Multiformats
import ShardPlanner

struct ReassembleCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reassemble",
        abstract: "Restore an erasure-coded shard from its fragment files, offline.",
        discussion: """
            Any K fragments of a shard stored with --erasure K+M are sufficient, in any order. \
            Additional fragments replace corrupt ones. Every block is verified against its CID.

            Example:
              ingestd reassemble a.car b.car c.car d.car -o shard.car
            """)

    @Argument(help: ArgumentHelp("Fragment files of one shard.", valueName: "fragment"))
    var fragments: [String]

    @Option(name: .shortAndLong, help: "The CAR file to create. It must not exist.")
    var output: String

    func run() throws {
        try ErasureCodec.checkAvailable()
        let log = Logger.daemon(.warning, isJSON: false)
        let reassembly = try Reassembly(paths: fragments) { log.warning("\($0)") }
        try reassembly.save(to: output)
        let trailer = reassembly.trailer
        print("reassembled shard \(trailer.shard) (\(trailer.layout.shardByteCount) bytes)")
    }
}
