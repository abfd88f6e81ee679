import FileImport
import Importer
import IngestAPI
import IngestClient

/// Runs uploads, a few at once. After one has failed, no other begins; those that have begun go on to
/// their end.
struct UploadQueue {
    let inputs: [AddInput]
    /// One for each input.
    let uploads: [SourceUpload]
    let jobs: Int
    let style: AddOutputStyle
    let client: ServiceClient
    let datasetWarnings: DatasetWarnings

    private typealias Ended = (
        index: Int, result: Result<SourceUpload.Outcome, any Error>, took: Duration
    )

    /// - Parameter report: Tells what was left out; whether that makes the add partial.
    /// - Returns: Whether one was partial.
    /// - Throws: What failed first; the others are told.
    func run(_ report: ([WalkOmissions]) -> Bool) async throws -> Bool {
        var isPartial = false
        var version: AddedVersion?
        var failures: [any Error] = []
        var roots = OrderedRoots(count: uploads.count, style: style)
        try await withThrowingTaskGroup(of: Ended.self) { group in
            var waiting = uploads.indices
            var runningCount = 0
            while true {
                while failures.isEmpty, runningCount < jobs, let next = waiting.popFirst() {
                    begin(next, in: &group)
                    runningCount += 1
                }
                guard let (index, result, duration) = try await group.next() else { break }
                runningCount -= 1
                switch result {
                case .success(let outcome):
                    if style.isSummary {
                        let source =
                            uploads.count > 1 ? "\(RawPath(bytes: outcome.root.path))" : nil
                        try await AddOutputStyle.printSummary(
                            outcome, of: source, took: duration, client)
                    } else {
                        try roots.add(outcome, at: index)
                    }
                    SourceFlags.warnIfEmpty(inputs[index])
                    version = outcome.dataset
                    if report(outcome.omissions) { isPartial = true }
                case .failure(let error): failures.append(error)
                }
            }
            if !waiting.isEmpty {
                Console.shared.printError("ingest-cli: uploads not started: \(waiting.count)")
            }
        }
        try roots.close()
        try Console.shared.flush()
        if let version { await datasetWarnings.show(for: version) }
        guard let first = failures.first else { return isPartial }
        for error in failures.dropFirst() {
            if let message = CommandOutcome(error).message {
                Console.shared.printError("ingest-cli: \(message)")
            }
        }
        throw first
    }

    private func begin(_ index: Int, in group: inout ThrowingTaskGroup<Ended, any Error>) {
        let upload = uploads[index]
        group.addTask {
            let start = ContinuousClock.now
            let result: Result<SourceUpload.Outcome, any Error>
            do {
                result = .success(try await upload.run())
            } catch {
                result = .failure(error)
            }
            return (index, result, .now - start)
        }
    }
}

/// Prints roots as they come, or, where nothing else tells which is which, in their order.
private struct OrderedRoots {
    private var roots: [SourceUpload.Outcome?]
    private var printedCount = 0
    private let style: AddOutputStyle

    init(count: Int, style: AddOutputStyle) {
        roots = Array(repeating: nil, count: count)
        self.style = style
    }

    mutating func add(_ root: SourceUpload.Outcome, at index: Int) throws {
        guard style == .rootOnly else { return try print(root) }
        roots[index] = root
        while printedCount < roots.count, let next = roots[printedCount] {
            try print(next)
            printedCount += 1
        }
    }

    /// Prints what waited for one that has failed.
    mutating func close() throws {
        for root in roots[printedCount...] {
            if let root { try print(root) }
        }
        printedCount = roots.count
    }

    private func print(_ root: SourceUpload.Outcome) throws {
        try style.printRoot(root)
    }
}
