import Hummingbird
import S3Protocol

extension S3Call {
    /// `GetObjectAcl` and `GetBucketAcl`.
    func getACL() async throws -> Response { .xml(try await acl().document) }

    /// `PutObjectAcl` and `PutBucketAcl`, which can only confirm the ACL.
    func putACL() async throws -> Response {
        _ = try await writableBucket()
        let acl = try await acl()
        try await withDocument { try acl.check(head, document: $0) }
        return Response(status: .ok)
    }

    private func acl() async throws -> PrivateACL {
        if !request.key.isEmpty { _ = try await object() }
        return PrivateACL(owner: try await bucket().owner)
    }
}
