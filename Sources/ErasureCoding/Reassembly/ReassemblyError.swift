package enum ReassemblyError: Error, Equatable, Sendable, CustomStringConvertible {
    case notAFragment
    case noFragments
    case differentShards(String, String)
    case tooFewFragments(found: [Int], required: Int)
    case wrongContent(reason: String)
    case outputExists(path: String)

    package var description: String {
        switch self {
        case .notAFragment: "not a fragment file, or truncated"
        case .noFragments: "none of the files is a readable fragment"
        case .differentShards(let first, let second):
            "\(first) and \(second) do not belong together; pass the fragments of one shard"
        case .tooFewFragments(let found, let required):
            "\(required) distinct intact fragments are required, found \(found.count) (numbers "
                + "\(found)); add fragment files from other servers"
        case .wrongContent(let reason):
            "the decoded shard is corrupt: \(reason); try another set of fragments"
        case .outputExists(let path): "\(path) already exists; remove it or choose another name"
        }
    }
}
