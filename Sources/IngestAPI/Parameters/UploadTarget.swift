import Importer

/// The place in a dataset that an upload's root becomes, instead of the whole dataset.
package struct UploadTarget: Equatable, Sendable {
    /// If it ends in a slash, the entries of a form are wrapped in a directory that merges with it.
    package var path: DatasetPath
    package var draft: String?
    /// If the upload creates the draft, that draft is temporary.
    package var isTemporary = false
    /// The upload fails unless `draft` exists and has this ID.
    package var draftIdentity: Int?
    /// Without a `profile` parameter, the dataset's applies.
    package var hasProfile = false
    /// `EditTargetDocument.id`. The upload edits that dataset, even if its name has changed.
    package var datasetID: Int?
    /// The upload fails if it would replace a file with other content. Not for a draft.
    package var addsOnly = false
    /// The upload fails if it would replace a file that has changed since the version with this
    /// number. Not for a draft.
    package var seenVersion: Int?
    /// The body is the file at `path`, without a form. No query expresses it.
    package var isFile = false
    /// On the file that it replaces. No query expresses it.
    package var condition: EntryCondition?

    static let names = [
        "target", "draft", "draft-id", "temporary", "dataset-id", "if-absent", "if-unchanged-since",
    ]

    package init(path: DatasetPath, draft: String? = nil, hasProfile: Bool = false) {
        self.path = path
        self.draft = draft
        self.hasProfile = hasProfile
    }

    /// - Returns: `nil` for an ordinary add.
    static func read(_ reader: inout ParameterReader, _ items: [QueryItem], pin: PinParameters)
        throws(ParameterError) -> UploadTarget?
    {
        let text = try reader.text("target") ?? ""
        let draft = try reader.draftName()
        let isTemporary = try reader.isTemporary(draft)
        let draftIdentity = try reader.draftIdentity(draft)
        let datasetID: Int? = try reader.number("dataset-id", in: 1...1 << 62)
        let addsOnly = try reader.flag("if-absent") ?? false
        if addsOnly, draft != nil {
            throw .contradiction(
                "if-absent", "draft", advice: "for one file, send the header If-None-Match: *")
        }
        let seenVersion = try reader.expectedVersion("if-unchanged-since")
        if seenVersion != nil, draft != nil {
            throw .contradiction(
                "if-unchanged-since", "draft", advice: "for one file, send the header If-Match")
        }
        // An empty target must not turn an edit into an add, which would drop all other files.
        guard items.contains(where: { $0.name == "target" }) else {
            if let datasetID {
                throw .unsupported(
                    name: "dataset-id", value: "\(datasetID)", advice: "it requires target")
            }
            if addsOnly {
                throw .unsupported(name: "if-absent", value: "true", advice: "it requires target")
            }
            if let seenVersion {
                throw .unsupported(
                    name: "if-unchanged-since", value: "\(seenVersion)",
                    advice: "it requires target")
            }
            guard let draft else { return nil }
            throw .unsupported(name: "draft", value: draft, advice: "it requires target")
        }
        guard !pin.name.isEmpty else {
            throw .unsupported(name: "target", value: text, advice: "it requires name")
        }
        try pin.version.checkApplies(toDraft: draft)
        var target = UploadTarget(
            path: try DatasetPath(text, parameter: "target"), draft: draft,
            hasProfile: items.contains { $0.name == "profile" && $0.value != "" })
        target.datasetID = datasetID
        target.isTemporary = isTemporary
        target.draftIdentity = draftIdentity
        target.addsOnly = addsOnly
        target.seenVersion = seenVersion
        return target
    }
}

/// An edit asks for CID options other than its dataset's.
package struct CIDOptionsDiffer: Error, Equatable, CodedError {
    package let requested: String
    package let recorded: String

    package init(requested: String, recorded: String) {
        self.requested = requested
        self.recorded = recorded
    }

    package var errorCode: ErrorCode { .cidOptionsDiffer }

    package var description: String {
        "the CID options (\(requested)) differ from the dataset's (\(recorded)); omit them, or add "
            + "the whole dataset again to change them"
    }
}

extension AddParameters {
    /// Reads what `cidOptions` wrote.
    package init(cidOptions: String) throws(ParameterError) {
        try self.init(parsing: QueryString.parse(cidOptions), now: .zero)
    }

    /// Takes a dataset's CID options for those that an upload with a target omits.
    ///
    /// - Parameter recorded: `nil` for a new dataset, which gets the upload's.
    /// - Returns: Parameters whose `pin.version.cidOptions` are set.
    /// - Throws: `CIDOptionsDiffer`, or `ParameterError`.
    package func adoptingCIDOptions(_ recorded: String?) throws -> AddParameters {
        var own = overrides.general.queryItems
        if target?.hasProfile != false || recorded == nil {
            own.append(QueryItem(name: "profile", value: profile.rawValue))
        }
        if let stated = pin.version.cidOptions { own = try QueryString.parse(stated) }
        let inherited = try QueryString.parse(recorded ?? "")
        let merged = try AddParameters(
            parsing: own + inherited.filter { item in !own.contains { $0.name == item.name } },
            now: .zero)
        if let recorded, !own.isEmpty,
            try merged.importOptions() != AddParameters(cidOptions: recorded).importOptions()
        {
            throw CIDOptionsDiffer(requested: merged.cidOptions, recorded: recorded)
        }
        var adopted = self
        adopted.profile = merged.profile
        adopted.overrides = merged.overrides
        adopted.overrides.wrap = overrides.wrap
        adopted.overrides.mode = overrides.mode
        adopted.overrides.mtime = overrides.mtime
        adopted.overrides.mtimeNanoseconds = overrides.mtimeNanoseconds
        adopted.target?.hasProfile = true
        adopted.pin.version.cidOptions = recorded ?? merged.cidOptions
        return adopted
    }
}

extension ImportOptions.Overrides {
    /// Without wrapping and fixed modes and times, which count as content.
    var general: Self {
        var general = self
        (general.wrap, general.mode, general.mtime, general.mtimeNanoseconds) = (nil, nil, nil, nil)
        return general
    }
}
