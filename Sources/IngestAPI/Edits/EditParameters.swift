import Importer

/// The query of `POST /edits/remove`, `/edits/move`, `/edits/copy` and `/drafts/commit`.
package struct EditParameters: Equatable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        case remove, move, copy, commit

        package var route: String {
            self == .commit ? APIPath.draftCommit : "\(APIPath.edits)/\(rawValue)"
        }

        fileprivate var names: [String] {
            switch self {
            case .remove: ["path", "temporary"]
            case .move: ["from", "to", "temporary"]
            case .copy: ["from", "from-owner", "to", "temporary"]
            case .commit: ["skip-lost", "new-version", "overwrite"]
            }
        }
    }

    package enum Operation: Equatable, Sendable {
        /// Never empty, and never the root.
        case remove([DatasetPath])
        case move(from: DatasetPath, to: DatasetPath)
        /// `from` is a reference with an optional path, and `owner` selects among owners of its name.
        case copy(from: String, owner: String?, to: DatasetPath)
        /// Of `draft`, or of the dataset's only draft.
        case commit

        package var kind: Kind {
            switch self {
            case .remove: .remove
            case .move: .move
            case .copy: .copy
            case .commit: .commit
            }
        }
    }

    /// The most paths to remove, and the most moves or copies, of one request.
    package static let listLimit = 10_000

    package var operation: Operation
    /// Further moves or copies, which go to the same draft in the same write.
    package private(set) var others: [Operation] = []
    package var name: String
    package var owner: String?
    package var draft: String?
    /// If the edit creates the draft, that draft is temporary.
    package var isTemporary = false
    /// The request fails unless `draft` exists and has this ID.
    package var draftIdentity: Int?
    package var isDryRun = false
    /// A commit leaves out the writes whose list of changes is lost.
    package var skipsLost = false
    /// A commit also replaces paths that have changed since its draft wrote them.
    package var overwrites = false
    /// A commit makes a version even if only attributes have changed.
    package var isNewVersion = false
    /// For a dataset whose CID options are not recorded.
    package var profile: ImportProfile?
    /// Only the message and the expected version.
    package var version = VersionParameters()

    package init(_ operation: Operation, name: String) {
        self.operation = operation
        self.name = name
    }

    package init(parsing items: [QueryItem], for kind: Kind) throws(ParameterError) {
        let common = [
            "name", "owner", "draft", "draft-id", "dry-run", "profile", "message", "if-version",
        ]
        var reader = try ParameterReader(
            items, accepting: common + kind.names, repeatable: ["path", "from", "to"])
        let listed = items.filter { $0.name == "path" || $0.name == "from" }
        if let excess = listed.dropFirst(Self.listLimit).first {
            throw .unsupported(
                name: excess.name, value: excess.value ?? "",
                advice: "a request takes at most \(Self.listLimit); send the others separately")
        }
        name = try reader.datasetName()
        owner = try reader.text("owner")
        draft = try reader.draftName()
        draftIdentity = try reader.draftIdentity(draft)
        if kind != .commit { isTemporary = try reader.isTemporary(draft) }
        isDryRun = try reader.flag("dry-run") ?? false
        if kind == .commit { skipsLost = try reader.flag("skip-lost") ?? false }
        if kind == .commit { overwrites = try reader.flag("overwrite") ?? false }
        if kind == .commit { isNewVersion = try reader.flag("new-version") ?? false }
        profile = try reader.profile()
        version = try VersionParameters(&reader, name: name)
        if kind != .commit { try version.checkApplies(toDraft: draft) }
        // An empty value would pair each later source with another destination.
        for name in ["from", "to"] where reader.isEmpty(name) { throw .missing(name: name) }
        let sourceOwner = try reader.text("from-owner")
        operation = try Self.operation(kind, &reader, sourceOwner: sourceOwner)
        while reader.has("from") || reader.has("to") {
            others.append(try Self.operation(kind, &reader, sourceOwner: sourceOwner))
        }
        guard others.isEmpty || draft != nil else {
            throw .unsupported(
                name: "from", value: listed.last?.value ?? "",
                advice: "several pairs of from and to require draft")
        }
    }

    /// Parsing them gives an equal value.
    package var queryItems: [QueryItem] {
        var values: [(String, String?)] = [("name", name), ("owner", owner), ("draft", draft)]
        for (number, operation) in ([operation] + others).enumerated() {
            switch operation {
            case .remove(let paths): values += paths.map { ("path", "\($0)") }
            case .move(let from, let to): values += [("from", "\(from)"), ("to", "\(to)")]
            case .copy(let from, let owner, let to):
                values += [("from", from), ("from-owner", number == 0 ? owner : nil)]
                values.append(("to", "\(to)"))
            case .commit: break
            }
        }
        values += [("dry-run", isDryRun ? "true" : nil), ("profile", profile?.rawValue)]
        values.append(("draft-id", draftIdentity?.description))
        values.append(("temporary", isTemporary ? "true" : nil))
        values.append(("skip-lost", skipsLost ? "true" : nil))
        values.append(("overwrite", overwrites ? "true" : nil))
        values.append(("new-version", isNewVersion ? "true" : nil))
        return values.compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
            + version.queryItems
    }

    private static func operation(
        _ kind: Kind, _ reader: inout ParameterReader, sourceOwner: String?
    )
        throws(ParameterError) -> Operation
    {
        switch kind {
        case .remove:
            var paths = [try entry("path", reader.isEmpty("path") ? "" : reader.required("path"))]
            while let text = try reader.text("path") { paths.append(try entry("path", text)) }
            return .remove(paths)
        case .move:
            return .move(
                from: try entry("from", reader.required("from")),
                to: try DatasetPath(reader.required("to"), parameter: "to"))
        case .copy:
            return .copy(
                from: try reader.required("from"), owner: sourceOwner,
                to: try DatasetPath(reader.required("to"), parameter: "to"))
        case .commit: return .commit
        }
    }

    private static func entry(_ name: String, _ text: String) throws(ParameterError) -> DatasetPath
    {
        let path = try DatasetPath(text, parameter: name)
        guard !path.isRoot else {
            throw .invalid(name: name, value: text, expected: "a path below the dataset's root")
        }
        return path
    }
}

/// The query of `GET /edits/target`.
package struct EditTargetParameters: Equatable, Sendable {
    package enum Subject: Equatable, Sendable {
        /// `name` and `target`.
        case location(DatasetLocation)
        /// `ref`, which `DatasetLocation.init(_:isDataset:)` splits.
        case reference(String)
    }

    package let subject: Subject
    package let owner: String?
    package let draft: String?
    /// Only the caller's own datasets are meant, as for an upload.
    package let isOwn: Bool

    package init(parsing items: [QueryItem]) throws(ParameterError) {
        var reader = try ParameterReader(
            items, accepting: ["name", "target", "ref", "owner", "own", "draft"])
        owner = try reader.text("owner")
        isOwn = try reader.flag("own") ?? false
        draft = try reader.draftName()
        if let reference = try reader.text("ref") {
            guard try reader.text("name") == nil, try reader.text("target") == nil else {
                throw .contradiction("ref", "name and target", advice: "specify only one form")
            }
            subject = .reference(reference)
        } else {
            let name = try reader.datasetName()
            let path = try DatasetPath(reader.text("target") ?? "", parameter: "target")
            subject = .location(DatasetLocation(name: name, path: path))
        }
    }
}

/// The query of `GET /drafts`, `GET /drafts/changes` and `DELETE /drafts`.
package struct DraftParameters: Equatable, Sendable {
    package enum Kind: Sendable {
        case list, changes, content, discard
    }

    package static let pageLimit = 1_000

    /// `nil` only for a list, which then has the drafts of all datasets.
    package let name: String?
    package let owner: String?
    /// `nil` means the dataset's only draft. A discard always has one.
    package let draft: String?
    /// A discard fails unless `draft` has this ID.
    package let draftIdentity: Int?
    /// `DraftChangesPage.next` of the previous page.
    package let after: String?
    package let limit: Int

    package init(parsing items: [QueryItem], for kind: Kind) throws(ParameterError) {
        let names: [String] =
            switch kind {
            case .list: []
            case .changes: ["draft", "after", "limit"]
            case .content: ["draft"]
            case .discard: ["draft", "draft-id"]
            }
        var reader = try ParameterReader(items, accepting: ["name", "owner"] + names)
        name = kind == .list ? try reader.text("name") : try reader.datasetName()
        owner = try reader.text("owner")
        // An internal draft that has lost data blocks its bucket until it is discarded.
        draft = try reader.draftName(allowingInternal: kind == .discard)
        if kind == .discard, draft == nil { throw .missing(name: "draft") }
        draftIdentity = try reader.draftIdentity(draft)
        after = try reader.text("after")
        limit = try reader.number("limit", in: 1...Self.pageLimit) ?? Self.pageLimit
    }
}

extension VersionParameters {
    func checkApplies(toDraft draft: String?) throws(ParameterError) {
        guard draft != nil, let item = itemsThatNeedADataset.first else { return }
        throw .contradiction(
            item.name, "draft", advice: "a draft has no version yet; specify it with the commit")
    }
}

extension ParameterReader {
    fileprivate mutating func required(_ name: String) throws(ParameterError) -> String {
        guard let text = try text(name) else { throw .missing(name: name) }
        return text
    }

    fileprivate mutating func datasetName() throws(ParameterError) -> String {
        let name = QueryItem(name: "name", value: try required("name"))
        return try PinParameters(parsing: [name], now: .zero).name
    }

    /// The daemon checks the name against the rules of its state.
    mutating func draftName(allowingInternal: Bool = false) throws(ParameterError) -> String? {
        // A write that was meant for a draft must not create a version.
        if isEmpty("draft") { throw .invalid(name: "draft", value: "", expected: "a name") }
        guard let name = try text("draft") else { return nil }
        guard allowingInternal || name.utf8.first != UInt8(ascii: ".") else {
            throw .invalid(name: "draft", value: name, expected: "a name without a leading dot")
        }
        return name
    }

    mutating func draftIdentity(_ draft: String?) throws(ParameterError) -> Int? {
        // An unset shell variable must not remove the condition.
        if isEmpty("draft-id") {
            throw .invalid(
                name: "draft-id", value: "", expected: "the draft_id of an earlier write")
        }
        guard let identity: Int = try number("draft-id", in: 1...Int.max) else { return nil }
        guard draft != nil else {
            throw .unsupported(name: "draft-id", value: "\(identity)", advice: "it requires draft")
        }
        return identity
    }

    mutating func isTemporary(_ draft: String?) throws(ParameterError) -> Bool {
        guard try flag("temporary") == true else { return false }
        guard draft != nil else {
            throw .unsupported(name: "temporary", value: "true", advice: "it requires draft")
        }
        return true
    }

    mutating func profile() throws(ParameterError) -> ImportProfile? {
        guard let name = try text("profile") else { return nil }
        do {
            return try ImportProfile(named: name)
        } catch {
            throw .importOptions(error)
        }
    }
}
