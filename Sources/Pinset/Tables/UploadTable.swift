import Multiformats
import ShardPlanner

/// The open uploads, and the ended ones that are still remembered. It applies no rules.
struct UploadTable: Sendable {
    fileprivate var records: [UploadID: UploadRecord] = [:]
    fileprivate var openIDs: Set<UploadID> = []
    fileprivate var ended: [UploadID] = []
    private var changed: [UploadID] = []

    mutating func open(_ upload: UploadRecord) {
        precondition(upload.isOpen && records[upload.id] == nil, "an upload is opened once")
        records[upload.id] = upload
        openIDs.insert(upload.id)
        changed.append(upload.id)
    }

    /// Changes a record in place, if it exists. Only `end` ends it.
    mutating func update(_ id: UploadID, _ change: (inout UploadRecord) -> Void) {
        guard let index = records.index(forKey: id) else { return }
        change(&records.values[index])
        precondition(
            records.values[index].isOpen == openIDs.contains(id), "only `end` ends an upload")
        changed.append(id)
    }

    /// - Parameter ordersByID: Orders the uploads that one command ends as they are after a restart.
    /// - Returns: The layers that the upload has held.
    @discardableResult
    mutating func end(
        _ id: UploadID, as phase: UploadRecord.Phase, at index: LogIndex, ordersByID: Bool
    )
        -> [UploadID]
    {
        let held = records[id]?.heldLayers ?? []
        openIDs.remove(id)
        update(id) {
            $0.phase = phase
            $0.endedIndex = index
            $0.stackedBaseLayers = []
            $0.sourceLayers = []
        }
        let later = ended.reversed().prefix {
            ordersByID && records[$0]?.endedIndex == index && $0 > id
        }
        ended.insert(id, at: ended.count - later.count)
        return held
    }

    /// Deletes the records of uploads that have ended.
    mutating func forget(_ ids: Set<UploadID>) {
        precondition(ids.isDisjoint(with: openIDs), "an open upload is not forgotten")
        guard !ids.isEmpty else { return }
        for id in ids { records[id] = nil }
        ended.removeAll(where: ids.contains)
        changed += ids
    }

    // MARK: Rows

    func visit(_ rows: RowVisitor) {
        rows.visit(records.keys.sorted(), changed: changed, RowKey.upload) { records[$0]?.rowValue }
    }

    mutating func forgetChanges() { changed = [] }

    /// `finishRestoring` must follow the last row.
    mutating func restore(key: [UInt8], _ value: CBOR) throws(WireError) {
        let id = try RowKey.decodeUpload(key)
        records[id] = try UploadRecord(id, rowValue: value)
    }

    mutating func finishRestoring() {
        openIDs = Set(records.values.filter(\.isOpen).map(\.id))
        ended = records.values.filter { !$0.isOpen }.sorted {
            ($0.endedIndex ?? .beforeFirst, $0.id) < ($1.endedIndex ?? .beforeFirst, $1.id)
        }.map(\.id)
    }

    var findings: [String] {
        let listed = openIDs.map { ($0, true) } + ended.map { ($0, false) }
        let isConsistent =
            Set(listed.map(\.0)).count == listed.count && listed.count == records.count
            && listed.allSatisfy { records[$0]?.isOpen == $1 }
        return isConsistent ? [] : ["the lists of uploads differ from their phases"]
    }
}

extension PinsetState {
    var uploads: [UploadID: UploadRecord] { uploadTable.records }
    var openUploads: Set<UploadID> { uploadTable.openIDs }
    /// In the order in which they ended.
    var endedUploads: [UploadID] { uploadTable.ended }
}
