import ArgumentParser

/// Options of the commands that accept a pin name in place of a root CID.
struct RootOptions: ParsableArguments {
    @Option(
        help: """
            Owner of the pin name: a token ID, a token name, or 'none' for pins added without a \
            token. Required if several owners use the name.
            """)
    var owner: String?
}
