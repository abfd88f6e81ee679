import ArgumentParser

/// Options of the commands that can write to a draft.
struct DraftWriteFlags: ParsableArguments {
    @Flag(
        help:
            "If the write creates the draft, it expires when idle, and its commit fails if written data is lost."
    )
    var temporary = false

    @Option(
        name: .customLong("draft-id"),
        help: ArgumentHelp(
            "Fail unless the draft still has this ID, which --enc json prints as draft_id.",
            valueName: "id"))
    var identity: Int?

    func validate(draft: String?) throws {
        guard draft == nil, temporary || identity != nil else { return }
        throw ValidationError("--temporary and --draft-id require --draft")
    }
}
