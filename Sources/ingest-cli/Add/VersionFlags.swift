import ArgumentParser
import IngestClient

/// Options of an add that select the stored blocks to reuse.
struct VersionFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Reuse the blocks of this dataset, NAME@VERSION or CID. Default: the newest version of --name.",
            valueName: "root"))
    var base: String?

    @Option(help: "Owner of the dataset in --base. Required if several owners use the name.")
    var baseOwner: String?

    @Flag(help: "Send and store everything, even if --name has an earlier version.")
    var noBase = false

    @Flag(help: "Read every file, even if the hash cache lists it as unchanged.")
    var rehash = false

    var uploadBase: UploadBase {
        if let base { return .root(base, owner: baseOwner) }
        return noBase ? .disabled : .newestVersion
    }

    func validate() throws {
        if base != nil, noBase { throw ValidationError("--base and --no-base cannot be combined") }
        if base == nil, baseOwner != nil { throw ValidationError("--base-owner requires --base") }
    }
}
