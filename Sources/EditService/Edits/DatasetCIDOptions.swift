import DatasetEditing
import Importer
import IngestAPI
import Multiformats
import Pinset
import ShardReading

/// What is known about the options that determine a dataset's CIDs.
package struct DatasetCIDOptions: Sendable {
    let dataset: String
    /// Of the newest version.
    package let root: CID?
    /// As `AddParameters.cidOptions` writes them.
    package let recorded: String?
    package fileprivate(set) var inferred: String?

    /// Completes the options of a request with the dataset's.
    ///
    /// - Parameter fallback: Stands for the recorded options of a dataset without content.
    /// - Throws: If they contradict the recorded options or the root.
    package func adopted(by parameters: AddParameters, default fallback: String?) throws
        -> AddParameters
    {
        guard recorded == nil, let root else {
            return try parameters.adoptingCIDOptions(recorded ?? fallback)
        }
        let isExplicit =
            parameters.target?.hasProfile == true || parameters.pin.version.cidOptions != nil
        var stated = parameters
        if !isExplicit, let inferred {
            // An inference provides defaults, but cannot rule out other options.
            do {
                return try parameters.adoptingCIDOptions(inferred)
            } catch let error as CIDOptionsDiffer {
                stated.pin.version.cidOptions = error.requested
            }
        }
        let adopted = try stated.adoptingCIDOptions(nil)
        guard try adopted.importOptions().mayProduce(root) else {
            throw isExplicit || inferred != nil
                ? DatasetEditError.foreignCID(root, cidOptions: adopted.cidOptions)
                : DatasetEditError.unknownCIDOptions(dataset: dataset)
        }
        return adopted
    }
}

extension DatasetEditor {
    /// The options of the addressed draft, or else those of the newest version or another draft.
    package func cidOptions(for address: DraftAddress) async throws -> DatasetCIDOptions {
        var options = try await peer.driver.read(.applied) { state in
            let id = try address.dataset(in: state)?.id
            let version = id.flatMap { state.version(.latest, of: $0) }
            let drafts = id.map(state.userDrafts(of:)) ?? []
            let own = drafts.first { $0.id.name == address.name }?.cidOptions
            let other = try drafts.compactMap(\.cidOptions).first { options in
                try version.map { try ImportOptions(recorded: options).mayProduce($0.root) } ?? true
            }
            let recorded = version.flatMap(state.cidOptions(of:))
            return DatasetCIDOptions(
                dataset: address.dataset, root: version?.root, recorded: own ?? recorded ?? other)
        }
        if options.recorded == nil, let root = options.root {
            options.inferred = try await inferCIDOptions(of: root, in: reader.open(root))
        }
        return options
    }

    /// The options for the directories that a commit rebuilds. If an add has changed them since
    /// the draft was written, the version's apply, and the draft's files keep their CIDs.
    func cidOptions(committing destination: EditDestination, over version: Claim) async throws
        -> String
    {
        if let recorded = version.version?.cidOptions { return recorded }
        if try destination.importOptions().mayProduce(version.root) {
            return destination.cidOptions
        }
        return try await inferCIDOptions(of: version.root, in: reader.open(version.root))
            ?? destination.cidOptions
    }

    func inferCIDOptions(of root: CID, in content: DatasetReader) async throws -> String? {
        guard let found = try await drafts.reader.tree(content).inferOptions(root: root) else {
            return nil
        }
        var parameters = AddParameters()
        parameters.profile = found.profile
        parameters.overrides.cidVersion = Int(found.cidVersion.rawValue)
        parameters.overrides.hash = found.hashFunction.name
        parameters.overrides.preserveMode = found.preserveMode
        parameters.overrides.preserveMtime = found.preserveMtime
        return parameters.cidOptions
    }
}

extension EditDestination {
    var cidOptions: String { options.request?.cidOptions ?? "" }

    package func importOptions() throws -> ImportOptions { try ImportOptions(recorded: cidOptions) }

    /// Checks that content can be combined with this edit's nodes.
    ///
    /// - Parameter recorded: The options that it was made with, if they are known.
    func checkCIDOptions(of root: CID, recorded: String?) throws {
        guard let recorded else {
            guard try !importOptions().mayProduce(root) else { return }
            throw DatasetEditError.foreignCID(root, cidOptions: cidOptions)
        }
        guard recorded != cidOptions,
            try ImportOptions(recorded: recorded) != importOptions()
        else { return }
        throw DatasetEditError.foreignCID(root, cidOptions: cidOptions)
    }
}

extension ImportOptions {
    fileprivate init(recorded: String) throws {
        self = try AddParameters(cidOptions: recorded).importOptions()
    }

    /// Whether the version, codec and hash function of a CID are among those that an import uses.
    fileprivate func mayProduce(_ cid: CID) -> Bool {
        guard !cid.isIdentity else { return true }
        return cid.hashFunction == hashFunction
            && (cid.codec == .raw ? rawLeaves : cid.codec == .dagPB && cid.version == cidVersion)
    }
}
