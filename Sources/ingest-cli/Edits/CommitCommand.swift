import ArgumentParser
import IngestAPI
import IngestClient

struct CommitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "commit", abstract: "Make one version of the changes in a draft.",
        discussion: """
            The version appears atomically, and no content is moved. A concurrent write is either \
            in that version or stays in the draft.

            Without a draft, the exit code is 2. Use --if-pending for a periodic commit, and where \
            another writer may already have committed your changes. Without --draft, the command \
            always fails if the dataset has drafts, but not s3.

            Examples:
              ingest-cli commit photos -m 'Import 2026'
              ingest-cli commit -Q --draft import photos
              ingest-cli commit --draft s3 --if-pending photos
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @Option(
        help: "The draft to commit. Default: s3, the draft of the S3 bucket (api.default-draft).")
    var draft: String?

    @Option(
        name: .customLong("draft-id"),
        help: ArgumentHelp(
            "Fail unless the draft still has this ID, the draft_id of its first write.",
            valueName: "id"))
    var draftIdentity: Int?

    @Flag(help: "Succeed and print the newest version if there is no draft to commit.")
    var ifPending = false

    @Flag(
        help: "Commit although some writes are lost together with their paths; they are left out.")
    var skipLost = false

    @Flag(
        help: "Also replace the paths that have changed in the dataset since the draft wrote them.")
    var overwrite = false

    @Flag(
        help:
            "Make a version even if only S3 attributes have changed, also by an earlier commit."
    )
    var newVersion = false

    @OptionGroup var flags: RequestFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        guard draftIdentity != nil, draft == nil || ifPending else { return }
        throw ValidationError(
            "--draft-id requires --draft, and cannot be combined with --if-pending")
    }

    func run() async throws {
        var request = try flags.request(draft: draft)
        request.draftIdentity = draftIdentity
        (request.skipsLost, request.isNewVersion) = (skipLost, newVersion)
        request.overwrites = overwrite
        try await service.withClient { client in
            do {
                let edit = try await request.commit(name, requiresDraft: !ifPending, client)
                try flags.edit.print(edit, isCommit: true, service)
                if let count = edit.skipped {
                    Console.shared.warn(
                        "the version lacks \(count.counting("lost change")); repeat those writes")
                }
            } catch let error as ClientError
                where error.errorCode == .draftNotFound && draftIdentity == nil
            {
                throw CommandOutcome(
                    .refused, "\(error); if another writer may have committed it, use --if-pending")
            }
        }
    }
}
