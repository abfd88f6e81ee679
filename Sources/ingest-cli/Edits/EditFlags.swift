import ArgumentParser
import IngestAPI
import IngestClient

/// Options of the commands that edit a dataset or commit a draft.
struct EditFlags: ParsableArguments {
    @Option(name: .shortAndLong, help: "Describe the new version.")
    var message: String?

    @Option(
        help: ArgumentHelp(
            "Fail unless this version is still the newest; 0 if there must be none.",
            valueName: "number"))
    var ifVersion: Int?

    @Flag(help: "Check and print what would change, without changing it.")
    var dryRun = false

    @Flag(name: [.customShort("Q"), .long], help: "Print only the root CID of the newest version.")
    var quieter = false

    /// - Parameter draft: The draft that an edit writes to.
    func validate(draft: String?) throws {
        guard let draft else { return }
        if draft.isEmpty { throw ValidationError("--draft needs a name") }
        if message != nil || ifVersion != nil {
            throw ValidationError(
                "--message and --if-version apply to a version; with --draft, pass them to commit")
        }
    }

    func print(_ edit: EditDocument, isCommit: Bool = false, _ service: ServiceOptions) throws {
        if let warning = edit.warning { Console.shared.warn(warning) }
        if edit.amended == true {
            Console.notify(
                "only S3 attributes have changed; the bucket shows them, but no version has them until "
                    + "the next one, or `ingest-cli commit --new-version`")
        }
        guard quieter, !service.isJSON else {
            return try service.report(edit, as: Self.summary(edit, isCommit: isCommit))
        }
        if let cid = edit.root ?? edit.entry { try Console.shared.printLine(cid) }
    }

    /// A mistyped name would otherwise go unnoticed.
    static func showCreation(by edit: EditDocument) {
        Console.notify(
            edit.isDryRun
                ? "the dataset '\(edit.dataset)' would be created"
                : "'\(edit.dataset)' is a new dataset")
    }

    static func summary(_ edit: EditDocument, isCommit: Bool) -> String {
        let counts = [
            (edit.added, "added"), (edit.replaced, "replaced"), (edit.removed, "removed"),
        ]
        .filter { $0.0 > 0 }.map { "\($0) \($1)" }.joined(separator: ", ")
        let subject: String
        if let draft = edit.draft, !isCommit {
            subject = "draft \(draft) of \(edit.dataset)"
        } else {
            let name = edit.dataset + (edit.version.map { "@\($0)" } ?? "")
            subject = name + (edit.root.map { " \($0)" } ?? "")
        }
        let effect = !edit.changed ? "no change" : counts.isEmpty ? "changed" : counts
        return "\(subject): \(effect)\(edit.isDryRun ? " (dry run)" : "")"
    }
}
