import Multiformats

@testable import FileImport
@testable import IngestClient

/// Runs downloads from blocks in memory.
struct TestDownload {
    /// Cuts a tree of a few hundred bytes into units of every kind.
    static let tinySizes = UnitSizes(range: 400, subtree: 100, batch: 300, smallEntry: 200)

    var settings = Download.Settings()
    var sizes = UnitSizes()
    var mayDelete = true
    var notify: NoticeHandler = { _ in }
    private let supply: any BlockSupply
    private let meter: ProgressMeter
    private let onOmitted: ((OmittedPath) -> Void)?

    init(
        _ supply: any BlockSupply, resumes: Bool = false,
        selection: EntrySelection = EntrySelection(),
        meter: ProgressMeter = ProgressMeter(), onOmitted: ((OmittedPath) -> Void)? = nil
    ) {
        self.supply = supply
        self.meter = meter
        self.onOmitted = onOmitted
        settings.resumes = resumes
        settings.keepsGoing = onOmitted != nil
        settings.selection = selection
    }

    func restore(_ root: CID, as path: String) async throws {
        _ = try await run(root, path) { try await $0.save(to: $1) }
    }

    func restoreEntries(_ root: CID, into path: String) async throws {
        try await restore(root, as: path)
    }

    @discardableResult
    func update(_ root: CID, _ path: String, _ update: UpdateSettings = UpdateSettings())
        async throws -> Int?
    {
        try await run(root, path) { try await $0.update($1, update) { mayDelete } }
    }

    /// Lines such as `extra a/`, of a comparison or of the plan of an update.
    func differences(_ root: CID, _ path: String, planning update: UpdateSettings? = nil)
        async throws -> [String]
    {
        let found = try await run(root, path) { download, destination in
            guard let update else {
                return try await download.compare(with: destination, includesHidden: false)
            }
            return try await download.planUpdate(of: destination, update) { mayDelete }
        }
        var lines: [String] = []
        try found.replay {
            lines.append("\($0.kind) \(RawPath(names: $0.path))\($0.isDirectory ? "/" : "")")
        }
        return lines
    }

    func open(_ root: CID) async throws -> Download {
        let streams = try Streams(
            supply, count: settings.streamCount, keepsGoing: settings.keepsGoing, meter: meter,
            sizes: sizes)
        return Download(
            try UnixFSItem(root, await streams.block(root, nil)), streams, settings, notify: notify)
    }

    private func run<Value>(
        _ root: CID, _ path: String, _ body: (Download, Destination) async throws -> Value
    ) async throws -> Value {
        let download = try await open(root)
        let value = try await body(
            download, Destination(RawPath(argument: path), defaultName: Array("out".utf8)))
        try download.omissions.replay { onOmitted?($0) }
        return value
    }
}
