import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct UploadsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "uploads",
        abstract: "List and abort open uploads.",
        discussion: """
            Examples:
              ingest-cli uploads ls
              ingest-cli uploads abort UPLOAD_ID
            """,
        subcommands: [List.self, Abort.self], defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List the open uploads of all servers.")

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let uploads = try await client.uploads()
                if service.isJSON {
                    for upload in uploads {
                        try Console.shared.printLine(JSONBody.encode(upload))
                    }
                    return
                }
                var table = TextTable([
                    "UPLOAD", "NAME", "OPENED", "ACKNOWLEDGED", "LENGTH", "SEALED", "RESERVED",
                    "COORDINATOR", "OWNER", "PROGRESS", "ACTIVITY",
                ])
                table.rightAligned = [3, 4, 5, 6]
                table.terminalLayout = TerminalLayout(
                    columns: ["NAME", "UPLOAD", "PROGRESS", "ACTIVITY"],
                    extras: ["OPENED", "SEALED", "OWNER", "COORDINATOR"],
                    elastic: ["NAME"], titles: ["COORDINATOR": "SERVER"])
                for upload in uploads {
                    table.add([
                        upload.id, upload.name, upload.opened.description,
                        // Only its coordinator knows how far it is, and nobody how long a stream is.
                        upload.offset.map(String.init) ?? "-",
                        upload.length.map(String.init) ?? "-", "\(upload.shardsSealed)",
                        "\(upload.reservedBytes)", upload.coordinator, upload.owner ?? "-",
                        upload.progressText, upload.activityText,
                    ])
                }
                try table.print()
                try Console.shared.flush()
                let notes = uploads.compactMap(\.waiting?.note)
                for line in notes.flatMap({ HealthText.wrapped($0, after: "note: ") }) {
                    Console.shared.printError(line)
                }
            }
        }
    }

    struct Abort: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "abort", abstract: "Abort an upload and release its reserved space.")

        @Argument(help: "Upload ID, as shown by uploads ls.")
        var upload: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                try await client.abortUpload(upload)
                try service.report(["upload": upload], as: "aborted \(upload)")
            }
        }
    }
}

extension UploadStatus {
    fileprivate var progressText: String {
        guard let byteCount = offset ?? received else { return "-" }
        guard let length, length > 0 else { return ByteCountText.text(Int(clamping: byteCount)) }
        return "\(min(99, Int(100 * Double(byteCount) / Double(length))))%"
    }

    fileprivate var activityText: String {
        if waiting != nil { return "waiting" }
        if isIdle == true { return ProgressText.idle(since: lastActive ?? opened) }
        return bytesPerSecond.map { ProgressText.speed($0, secondsLeft: secondsLeft) } ?? "-"
    }
}
