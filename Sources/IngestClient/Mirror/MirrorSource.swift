import FileImport
import IngestAPI
import Multiformats

/// Finds the versions and plain pins that a mirror's references select.
struct MirrorSource {
    /// What is wanted of the datasets with one name, or of the plain pins.
    struct Selection {
        /// Owner IDs, or `none`.
        var owners: Set<String> = []
        var isComplete = false
        var numbers: Set<Int> = []
        var roots: Set<CID> = []

        /// - Parameter versions: Oldest first. A root selects the newest version that has it.
        func positions(in versions: [MirroredPin], latestOnly: Bool) -> Set<Int> {
            let byRoot = Dictionary(versions.enumerated().map { ($1.root.asV1, $0) }) { $1 }
            var found = Set(roots.compactMap { byRoot[$0] })
            found.formUnion(
                versions.indices.filter {
                    versions[$0].version.number.map { numbers.contains($0) } == true
                })
            if isComplete { found.formUnion(versions.indices.suffix(latestOnly ? 1 : .max)) }
            return found
        }
    }

    private static let noOwner = "none"

    let client: ServiceClient
    let owner: String?

    /// - Parameters:
    ///   - references: Empty for everything.
    ///   - drafted: Datasets that exist even if they have no version.
    /// - Returns: By name; the empty name stands for the plain pins.
    func select(_ references: [String], drafted: [String] = []) async throws -> [String: Selection]
    {
        var selections: [String: Selection] = [:]
        func add(_ name: String, _ owner: String?, _ change: (inout Selection) -> Void) {
            selections[name, default: Selection()].owners.insert(owner ?? Self.noOwner)
            change(&selections[name, default: Selection()])
        }
        if references.isEmpty {
            for (name, owner) in try await names() { add(name, owner) { $0.isComplete = true } }
        }
        var listing: [MirroredPin]?
        for reference in references {
            let found = try await resolve(reference, mayLackVersions: drafted.contains(reference))
            if let found, let name = found.name {
                let root = try CID(found.root).asV1
                add(name, found.owner) {
                    if name == reference {
                        $0.isComplete = true
                    } else if let number = found.version {
                        $0.numbers.insert(number)
                    } else {
                        $0.roots.insert(root)
                    }
                }
                continue
            }
            if listing == nil { listing = try await client.mirroredPins(named: nil, owner: owner) }
            // Text that is not a CID is a name.
            let cid = try? CID(found?.root ?? reference).asV1
            let pins = (listing ?? []).filter {
                cid == nil ? $0.name == reference : $0.root.asV1 == cid
            }
            if pins.isEmpty, drafted.contains(reference) { continue }
            guard !pins.isEmpty, !reference.isEmpty else { throw unknown(reference) }
            for pin in pins {
                add(pin.name, pin.owner) {
                    if let cid { $0.roots.insert(cid) } else { $0.isComplete = true }
                }
            }
        }
        return selections
    }

    /// The versions of a name, or the plain pins. For several owners, only the live ones are known.
    func history(named name: String, _ selection: Selection) async throws -> MirrorHistory {
        guard !name.isEmpty else { return MirrorHistory(live: try await plainPins()) }
        var histories: [MirrorHistory] = []
        for owner in selection.owners.sorted() {
            do {
                let entry = try await client.catalogEntry(DatasetAddress(name, owner: owner))
                histories.append(try await client.mirroredHistory(of: entry))
            } catch let error as ClientError where error.errorCode == .pinNotFound {
                // The dataset has been deleted since it was selected.
            }
        }
        return histories.count == 1 ? histories[0] : MirrorHistory(live: histories.flatMap(\.live))
    }

    private func plainPins() async throws -> [MirroredPin] {
        var pins = try await client.mirroredPins(named: "", owner: owner).filter(\.name.isEmpty)
        let options = try await client.plainPinOptions(ServiceClient.items(["owner": owner]))
        for index in pins.indices {
            pins[index].version = VersionParameters()
            pins[index].options = options[pins[index].root]
        }
        return pins
    }

    private func names() async throws -> [(name: String, owner: String?)] {
        try await client.catalog(owner: owner).map { ($0.name, $0.owner) } + [("", nil)]
    }

    /// `nil` if the listing of all roots must decide, because the name has several owners or no version.
    private func resolve(_ reference: String, mayLackVersions: Bool) async throws
        -> ResolutionDocument?
    {
        guard !reference.isEmpty else { throw unknown(reference) }
        do {
            return try await client.resolve(reference, owner: owner)
        } catch let error as ClientError {
            switch error.errorCode {
            case .ambiguousReference:
                if try await client.mirroredPins(named: reference, owner: owner).isEmpty {
                    throw error
                }
                return nil
            case .pinNotFound where mayLackVersions: return nil
            case .pinNotFound: throw unknown(reference)
            default: throw error
            }
        }
    }

    private func unknown(_ reference: String) -> SourceError {
        SourceError(
            "'\(reference)' is neither a dataset, a version nor a pinned root at \(client.address)")
    }
}
