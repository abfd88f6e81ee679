import ArgumentParser
import IngestClient

/// Options of `get` that change an existing copy.
struct UpdateFlags: ParsableArguments {
    @Flag(help: "Replace the files that differ, including local changes, and add missing ones.")
    var update = false

    @Flag(
        help: ArgumentHelp(
            "With --update, finally delete what the version lacks, unless something has failed. "
                + "Excluded paths stay, and so do dotfiles that you have created or changed. "
                + "Requires -o."))
    var delete = false

    @Flag(name: [.customShort("H"), .long], help: "With --delete, also delete your own dotfiles.")
    var hidden = false

    @Flag(help: "With --update, list the changes instead of making them.")
    var dryRun = false

    var settings: UpdateSettings { UpdateSettings(deletes: delete, includesHidden: hidden) }

    func validate() throws {
        if !update, delete || dryRun {
            throw ValidationError("\(delete ? "--delete" : "--dry-run") requires --update")
        }
        if hidden, !delete {
            throw ValidationError("--hidden requires --delete; stored dotfiles are always saved")
        }
    }
}
