import DatasetEditing
import FileImport
import Importer
import IngestAPI
import Pinset
import S3Protocol
import Spill

/// Collects a listing, and returns it in the order of its paths in the dataset.
final class SortedObjects {
    /// Keeps a row of the plan below the limit for attributes.
    private static let pathByteLimit = 3072
    private static let validatorByteLimit = 512
    private static let slash = UInt8(ascii: "/")

    /// What the import covers in the dataset: the target, or the path of a single object.
    private(set) var scope: EditPath
    private(set) var objectCount = 0
    /// Why the listing lacks entries.
    private(set) var gap: String?
    var report = ImportReport()
    /// Otherwise `next` omits them. As in an add, a directory of empty ones is not empty.
    var includesEmptyDirectories = true
    var preservesMode = false
    private(set) var warnings = EntryWarnings()
    var onFailure: (_ path: String, _ reason: String) -> Void = { _, _ in }

    private let source: SourceURL
    private let target: DatasetPath
    private let cidOptions: String
    private let sorter: ExternalSorter
    private var records: SortedRecords?
    private var following: PlanItem?
    private var previous: PlanItem?
    private let rules: IgnoreRules
    private var omitted: [EditPath] = []
    /// Hashes, because these paths are long. A collision only keeps a file.
    private var overlongPaths: Set<Int> = []

    init(
        of source: SourceURL, to target: DatasetPath, cidOptions: String,
        ignoring rules: IgnoreRules, scratch: any ScratchSpace
    )
        throws
    {
        (self.source, self.target, self.cidOptions) = (source, target, cidOptions)
        self.rules = rules
        scope = try EditPath(components: target.components)
        sorter = ExternalSorter(scratch: scratch)
    }

    func add(_ item: ListedItem) throws {
        switch item {
        case .object(let object) where ignores(object.name, isDirectory: object.kind == .directory):
            break
        case .failure(let name, _, _) where ignores(name, isDirectory: name.last == Self.slash):
            break
        case .omitted(let name):
            omitted.append(try EditPath(components: target.components + Self.names(in: name)))
        case .vanished(let name):
            skip(name, "it was removed or moved during the listing")
        case .omittedSubvolume(let name):
            let path = shown(name)
            warnings.omittedSubvolumes.add(path)
        case .changedDirectory(let name):
            skip(name, "what was moved out of it during the listing, if anything")
        case .object(let object): try add(object)
        case .skipped(let name, let reason): skip(name, reason)
        case .failure(let name, let reason, let hidesOthers):
            fail(shown(name), reason)
            if hidesOthers { gap = gap ?? "\(shown(name)): \(reason)" }
        }
    }

    /// Ends the collection. No path is returned twice, or below a file.
    func next() throws -> PlanItem? {
        if records == nil {
            records = try sorter.takeSorted()
            following = try read()
        }
        while let item = following {
            following = try read()
            let isFile = item.object.kind != .directory
            if let previous, item.path == previous.path {
                let (one, other) = (item.object, previous.object)
                let isRepeated =
                    (one.name, one.url, one.sha256) == (other.name, other.url, other.sha256)
                if isFile, !isRepeated { fail(item, "another object has the same path") }
            } else if isFile, let next = following, item.path.contains(next.path),
                next.path != item.path || next.object.kind == .directory
            {
                // Some programs mark a directory in a bucket with an empty object.
                if source.scheme == .s3, item.object.byteCount == 0 { continue }
                fail(item, "the source also has a directory with this path")
            } else if isFile || includesEmptyDirectories || hasEntries(item.path) {
                previous = item
                return item
            }
        }
        return nil
    }

    /// Whether the source may have this path although `next` omits it.
    func hasOmitted(_ path: EditPath, isDirectory: Bool) -> Bool {
        let names = Array(path.components.dropFirst(target.components.count))
        return overlongPaths.contains(path.hashValue) || omitted.contains { $0.contains(path) }
            || rules.ignoredDepth(names, isDirectory: isDirectory) != nil
    }

    private func ignores(_ name: [UInt8], isDirectory: Bool) -> Bool {
        !rules.isEmpty && rules.ignoredDepth(Self.names(in: name), isDirectory: isDirectory) != nil
    }

    private static func names(in path: [UInt8]) -> [[UInt8]] {
        path.split(separator: slash).map(Array.init)
    }

    private func hasEntries(_ directory: EditPath) -> Bool {
        following.map { $0.path != directory && directory.contains($0.path) } ?? false
    }

    func fail(_ item: PlanItem, _ reason: String) { fail(item.path.description, reason) }

    private func skip(_ name: [UInt8], _ reason: String) {
        report.skipped.add(path: shown(name), reason: reason)
        onFailure(shown(name), reason)
    }

    private func fail(_ path: String, _ reason: String) {
        report.failed.add(path: path, reason: reason)
        onFailure(path, reason)
    }

    private func add(_ listed: SourceObject) throws {
        var object = listed
        if object.version?.utf8.count ?? 0 > Self.validatorByteLimit { object.version = nil }
        var names = object.name.split(
            separator: UInt8(ascii: "/"), omittingEmptySubsequences: false
        )
        .map(Array.init)
        if object.name.isEmpty {
            let keepsName = object.kind != .directory && (target.isRoot || target.endsInSlash)
            names = keepsName ? [source.components.last ?? []] : []
        }
        let path: EditPath
        do throws(EditError) {
            path = try EditPath(components: target.components + names)
        } catch {
            let advice =
                source.scheme == .s3 && names.contains([])
                ? "; import this key or its prefix by itself" : ""
            return fail(shown(object.name), "\(error)\(advice)")
        }
        var item = PlanItem(action: .fetch, path: path, object: object)
        item.stamp = stamp(of: object, url: try object.url.map { try SourceURL($0).identity() })
        if item.stamp != nil, let version = object.formerVersion {
            object.version = version
            let former = stamp(of: object, url: object.url)
            item.formerStamp = former == item.stamp ? nil : former
        }
        guard path.joined.count <= Self.pathByteLimit else {
            overlongPaths.insert(path.hashValue)
            return fail(item, "its path has more than \(Self.pathByteLimit) bytes")
        }
        if object.leavesTree { warnings.outwardLinks.add(path.description) }
        if preservesMode, object.kind == .file {
            warnings.note(fileMode: object.metadata.mode, at: path.description)
        }
        if object.name.isEmpty, object.kind != .directory { scope = path }
        if !object.name.isEmpty || object.kind != .directory { objectCount += 1 }
        // Two zeros sort a directory before its entries. Files then sort before directories.
        var record: [UInt8] = path.components.flatMap { [UInt8(0)] + $0 }
        record += [0, 0]
        record.append(object.kind == .directory ? 2 : 1)
        for (key, value) in item.fields.sorted(by: <) { record += "\(key)\(value)\0".utf8 }
        try record.withUnsafeBytes(sorter.add)
    }

    private func read() throws -> PlanItem? {
        guard let record = try records?.next() else { return nil }
        let end = record.indices.first { record[$0] == 0 && record[$0 + 1] == 0 } ?? 0
        let pairs = record[(end + 3)...].split(separator: 0).map {
            ($0.prefix(1).lossyText, $0.dropFirst().lossyText)
        }
        return try PlanItem(fields: Dictionary(pairs) { first, _ in first })
    }

    private func stamp(of object: SourceObject, url: String?) -> String? {
        if let sha256 = object.sha256 { return PlanItem.digest([cidOptions, sha256]) }
        guard let version = object.version, object.isProven else { return nil }
        // Validators are unique only within one URL.
        let names = source.components + (object.name.isEmpty ? [] : [object.name])
        let path = URIText.encode(names.joined(separator: "/".utf8), keepingSlashes: true)
        return PlanItem.digest([
            cidOptions, url ?? "\(source.origin)/\(path)", version, object.revision ?? "",
            object.byteCount?.description ?? "",
        ])
    }

    private func shown(_ name: [UInt8]) -> String {
        (target.components + [name]).joined(separator: "/".utf8).map(\.self).lossyText
    }
}
