import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

struct ReceiptCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "receipt",
        abstract: "Get and verify signed storage receipts.",
        discussion: """
            Examples:
              ingest-cli receipt get photos > photos.receipt
              ingest-cli receipt verify photos.receipt
            """,
        subcommands: [Get.self, Verify.self])

    @discardableResult
    fileprivate static func check(_ bytes: [UInt8]) throws -> RootReceipt {
        do {
            // Signatures cover the canonical text, which editors and mail do not preserve.
            let text = try TextFile.lines(bytes).map { $0.text + "\n" }.joined()
            let receipt = try RootReceipt(parsing: text)
            try receipt.check()
            return receipt
        } catch {
            throw CommandOutcome(.verificationFailed, "invalid receipt: \(error)")
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a signed receipt that lists a root's shards and their servers.")

        @Argument(help: "Dataset or version, which the receipt then names, or a root CID.")
        var root: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let text = try await service.withClient { client in
                try await client.receipt(resolve(with: client))
            }
            // What cannot be checked is of no use to anybody later.
            try ReceiptCommand.check(text)
            try Console.shared.print(text)
        }

        private func resolve(with client: ServiceClient) async throws -> ResolutionDocument {
            // Text that is not a CID is a name.
            if !root.isEmpty, (try? CID(root)) == nil {
                return try await client.resolve(root, owner: rootOptions.owner)
            }
            let cid = try await client.resolveRoot(root, owner: rootOptions.owner)
            return ResolutionDocument(root: cid.description)
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Verify a receipt offline. Exits with code 4 if it is invalid.",
            discussion: """
                A signature proves storage only if you trust the server. With --peer, only the \
                signatures of the listed servers count.
                """)

        @Argument(help: "Receipt file; - for standard input.", completion: .file())
        var file: RawArgument

        @Option(name: .customLong("peer"), help: "ID of a trusted server. Repeatable.")
        var known: [String] = []

        func run() async throws {
            let receipt = try ReceiptCommand.check(
                try TypedFile(file, byteLimit: 128 << 20).bytes)
            let trusted = try known.map { try PeerID($0) }
            let counted = Set(receipt.peers.indices).filter {
                trusted.isEmpty || trusted.contains(receipt.peers[$0])
            }
            let holders = receipt.holders(signedBy: counted)
            // A root without shards has its content in its CID.
            let least =
                receipt.shards.map { $0.strength(on: holders) }.min()
                ?? counted.count
            let isCoded = receipt.isErasureCoded
            guard least > 0 else {
                let lack =
                    isCoded
                    ? "too few fragments on trusted peers" : "no signature from a trusted peer"
                throw CommandOutcome(.verificationFailed, "at least one shard has \(lack)")
            }
            let redundancy = isCoded ? "readable without any \(least - 1)" : "on \(least) or more"
            let version = receipt.version.map {
                ", as \(TerminalText.escaped($0.dataset))@\($0.number)"
            }
            try Console.shared.printLine(
                "\(receipt.root): \(receipt.shards.count) shards, each \(redundancy) of "
                    + (receipt.disks.isEmpty ? "" : "\(holders.count) disks of ")
                    + "\(counted.count) signing peers\(version ?? "")")
        }
    }
}
