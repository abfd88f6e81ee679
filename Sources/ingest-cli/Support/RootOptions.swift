import ArgumentParser

/// Options of the commands that accept a dataset name in place of a root CID.
struct RootOptions: ParsableArguments {
    @Option(
        help: """
            Owner of the dataset: a name, an ID, or 'none' for data added without a token. \
            Default: your own dataset, or else the only one with that name.
            """)
    var owner: String?
}
