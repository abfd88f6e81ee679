import ArgumentParser
import Importer
import IngestAPI
import IngestClient

/// Options of the edits that send no content, and of `commit`.
struct RequestFlags: ParsableArguments {
    @OptionGroup var edit: EditFlags

    @Option(help: "Import profile of a dataset that has no recorded CID options.")
    var profile: String?

    @Option(
        help: ArgumentHelp(
            "How long to retry, e.g. 90s or 1h. Default: 1m, but fail immediately if the "
                + "service is unreachable at the start."))
    var retryFor: String?

    @OptionGroup var rootOptions: RootOptions

    func request(draft: String?) throws -> EditRequest {
        var request = EditRequest(
            retryDuration: try retryFor.map { try FlagValue.duration($0, flag: "--retry-for") },
            notify: Console.notify)
        request.owner = rootOptions.owner
        request.draft = draft
        request.isDryRun = edit.dryRun
        request.profile = try profile.map { try ImportProfile(named: $0) }
        request.version.message = edit.message ?? ""
        request.version.expectedVersion = edit.ifVersion
        return request
    }
}

/// Options of `rm`, `mv` and `cp`.
struct PathEditFlags: ParsableArguments {
    @Option(help: "Write to this draft instead of creating a version.")
    var draft: String?

    @OptionGroup var draftFlags: DraftWriteFlags
    @OptionGroup var flags: RequestFlags

    func validate() throws {
        try flags.edit.validate(draft: draft)
        try draftFlags.validate(draft: draft)
    }

    func run(
        _ service: ServiceOptions,
        _ perform: (EditRequest, ServiceClient) async throws -> (EditDocument, createsDataset: Bool)
    ) async throws {
        var request = try flags.request(draft: draft)
        request.isTemporary = draftFlags.temporary
        request.draftIdentity = draftFlags.identity
        try await service.withClient { client in
            let (edit, createsDataset) = try await perform(request, client)
            try flags.edit.print(edit, service)
            if createsDataset { EditFlags.showCreation(by: edit) }
        }
    }
}
