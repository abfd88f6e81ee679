/// The rule of `cluster.unique-names` (RFC 0052). A removed dataset does not hold its name.
extension PinsetState {
    /// The names that several owners have, ascending.
    package var ambiguousNames: [String] {
        catalog.datasetsByName.compactMap { name, ids in
            ids.count > 1 && datasets(named: name).count { !$0.isRemoved } > 1 ? name : nil
        }.sorted()
    }

    /// An owner can still write to a dataset whose name was ambiguous before.
    func checkMayWrite(toName name: String, owner: String?) throws(Refusal) {
        guard dataset(named: name, owner: owner)?.isRemoved != false else { return }
        try checkIsFree(name, for: owner)
    }

    func checkNamesStayUnique(after command: CatalogCommand) throws(Refusal) {
        switch command {
        case .createDataset(let name, let owner):
            try checkMayWrite(toName: name, owner: owner.map(currentOwner))
        case .renameDataset(let id, let name):
            guard let moved = dataset(id), moved.name != name else { return }
            try checkIsFree(name, for: moved.owner)
        case .transferDataset(let id, let given):
            let owner = given.map(currentOwner)
            guard let moved = dataset(id), moved.owner != owner else { return }
            try checkIsFree(moved.name, for: owner, ignoring: id)
        case .restoreClaims(let ids):
            for restored in ids.compactMap(claim).compactMap({ dataset(of: $0) }) {
                try checkMayWrite(toName: restored.name, owner: restored.owner)
            }
        case .updateClaims(let ids, let change, _):
            guard let name = change.name,
                let renamed = Claim.displayed(among: ids.compactMap(claim))
            else { return }
            try checkMayWrite(toName: name, owner: renamed.owner)
        default: break
        }
    }

    private func checkIsFree(_ name: String, for owner: String?, ignoring id: DatasetID? = nil)
        throws(Refusal)
    {
        let holder = datasets(named: name).first {
            !$0.isRemoved && $0.owner != owner && $0.id != id
        }
        guard let holder else { return }
        throw .catalog(
            .nameOfOtherOwner(name, owner: ownerName(holder.owner) ?? holder.owner ?? Self.noOwner))
    }
}

extension CatalogCommand {
    /// Whether `keepingNamesUnique` applies to the command. A write has the rule in its request.
    package var canGiveName: Bool {
        switch self {
        case .createDataset, .renameDataset, .transferDataset, .restoreClaims: true
        case .updateClaims(_, let change, _): change.name != nil
        default: false
        }
    }
}
