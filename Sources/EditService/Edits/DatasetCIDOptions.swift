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
    /// The options of the newest version, or else those of a draft.
    ///
    /// - Parameter draft: The draft to prefer.
    /// - Throws: If that draft cannot be combined with the newest version.
    package func cidOptions(ofDataset name: String, owner: String?, draft: String?) async throws
        -> DatasetCIDOptions
    {
        var options = try await peer.driver.read(.applied) { state in
            let id = state.dataset(named: name, owner: owner)?.id
            let version = id.flatMap { state.version(.latest, of: $0) }
            let drafts = id.map(state.drafts(of:))?.filter { !$0.isInternal } ?? []
            let (own, newest) = (drafts.first { $0.id.name == draft }, version?.version?.cidOptions)
            if let draft, let written = own?.cidOptions, let newest,
                try AddParameters(cidOptions: written).importOptions()
                    != AddParameters(cidOptions: newest).importOptions()
            {
                throw DatasetEditError.outdatedDraft(draft, cidOptions: written, newest: newest)
            }
            return DatasetCIDOptions(
                dataset: name, root: version?.root,
                recorded: own?.cidOptions ?? newest ?? drafts.first?.cidOptions)
        }
        if options.recorded == nil, let root = options.root {
            options.inferred = try await inferCIDOptions(of: root, in: reader.open(root))
        }
        return options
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

    package func importOptions() throws -> ImportOptions {
        try AddParameters(cidOptions: cidOptions).importOptions()
    }

    /// Checks that content can be combined with this edit's nodes.
    ///
    /// - Parameter recorded: The options that it was made with, if they are known.
    func checkCIDOptions(of root: CID, recorded: String?) throws {
        guard let recorded else {
            guard try !importOptions().mayProduce(root) else { return }
            throw DatasetEditError.foreignCID(root, cidOptions: cidOptions)
        }
        guard recorded != cidOptions,
            try AddParameters(cidOptions: recorded).importOptions() != importOptions()
        else { return }
        throw DatasetEditError.foreignCID(root, cidOptions: cidOptions)
    }
}

extension ImportOptions {
    /// Whether the version, codec and hash function of a CID are among those that an import uses.
    fileprivate func mayProduce(_ cid: CID) -> Bool {
        guard !cid.isIdentity else { return true }
        return cid.hashFunction == hashFunction
            && (cid.codec == .raw ? rawLeaves : cid.codec == .dagPB && cid.version == cidVersion)
    }
}
