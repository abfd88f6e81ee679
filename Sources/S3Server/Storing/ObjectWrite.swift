import DatasetEditing
import EditService
import Pinset
import S3Protocol

/// A write of one object, with the conditions under which it may replace another.
struct ObjectWrite: Sendable {
    private static let conditionNames = ["if-match", "if-none-match", "if-unmodified-since"]

    let key: [UInt8]
    let conditions: Conditions
    let path: EditPath
    let isDirectory: Bool

    init(_ request: S3Request) throws {
        var headers: [String: String] = [:]
        for name in Self.conditionNames { headers[name] = request.head[name] }
        try self.init(key: request.key, headers: headers)
    }

    init(key: [UInt8], headers: [String: String] = [:]) throws {
        self.key = key
        conditions = Conditions { headers[$0] }
        (path, isDirectory) = try EditPath.of(key: key)
        guard AttributeTable.isKey(path) else {
            throw S3Error(.invalidArgument, "no component of a key can begin with the byte 0x01")
        }
    }

    /// - Parameter file: `nil` for a directory.
    func changes(
        setting file: TreeEntry?, _ attributes: ObjectAttributes, time: Int64
    ) -> DraftRequest.Changes {
        let change = PathChange(
            path, file.map { .put($0) } ?? .directory(nil), time: time,
            attributes: attributes.stored)
        return .planned { view in
            try await checkConditions(in: view)
            return [change]
        }
    }

    /// Reports what would fail now, before the client sends a large body.
    func check(in destination: EditDestination, of store: BucketStore) async throws {
        let trial = changes(setting: isDirectory ? nil : .placeholder, ObjectAttributes(), time: 0)
        _ = try await store.drafts.writer.check(DraftRequest(trial), in: destination)
    }

    /// - Parameter byteCount: Of the content; `nil` if it is unknown.
    func checkKey(forContentOf byteCount: Int?) throws {
        guard isDirectory, byteCount != 0 else { return }
        throw S3Error(
            .invalidArgument, "a key that ends in '/' is a directory and cannot have content")
    }

    func checkConditions(in view: DraftView) async throws {
        guard !conditions.isEmpty else { return }
        let current = try await ObjectIndex(view: view).object(at: key)
        try conditions.checkWrite(over: current.map { ($0.etag, $0.modified) })
    }
}
