import ArgumentParser

/// The `--format` of `add` and `get`.
enum ContentFormat: String, ExpressibleByArgument, CaseIterable {
    case unixfs, car
}
