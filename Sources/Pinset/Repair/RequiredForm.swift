import ShardPlanner

/// The files of a shard that remain when its conversion is complete.
enum RequiredForm {
    case replicas
    case fragments(ShardCoding)
    /// The shard has no coding of the scheme that its users ask for.
    case unencoded

    /// - Parameter code: That of a fragment; `nil` for a replica.
    func includes(_ code: FragmentCode?) -> Bool {
        switch self {
        case .replicas: code == nil
        case .fragments(let coding): code == coding.code
        case .unencoded: false
        }
    }
}

extension PinsetState {
    /// A shard that was uploaded again can have its scheme in two formats. It keeps the coding with
    /// more intact fragments, then the one that protects it alone, and then the newer one.
    func requiredForm(of shard: ShardRecord) -> RequiredForm {
        guard let scheme = shard.redundancy.scheme else { return .replicas }
        func rank(_ coding: ShardCoding) -> (Int, Int) {
            let intactCount = fragments(of: coding).count { !goodHolders(of: $0).isEmpty }
            let isSufficient = keepsProtection(shard) { $0.code != coding.code }
            return (intactCount, isSufficient ? 1 : 0)
        }
        let best = shard.codings(of: scheme).reversed().max { rank($0) < rank($1) }
        return best.map(RequiredForm.fragments) ?? .unencoded
    }
}
