import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import NIOCore
import Pinset
import UploadService

/// The routes with which `mirror` copies the attributes of a version (RFC 0033).
extension CatalogRoutes {
    /// A frame, and the nodes that wait for their upload.
    private static let attributeMemoryByteCount = 2 << 20

    var attributeRoutes: [Route] {
        let path = "/catalog/{name}/versions/{version}/attributes"
        return [
            route(.get, path, Self.readers, accepting: ["base", "amended"], sendAttributes),
            route(
                .put, path, [.ingest], accepting: ["base", "amended-at", "merge"], receiveAttributes
            ),
        ]
    }

    private var attributes: AttributeStore { maker.editor.drafts.reader.attributes }

    private func sendAttributes(_ call: APICall, _ parameters: CatalogParameters) async throws
        -> Response
    {
        let (claim, base) = try await versions(of: call, parameters, requiring: nil)
        // A failure within the body would look like one of the connection.
        try await attributes.checkNotLost(
            parameters.isAmended ? claim.currentAttributes : claim.version?.attributes, of: claim)
        let body = ResponseBody { [attributes] writer in
            var output = writer
            try await attributes.send(claim, isAmended: parameters.isAmended, base: base) {
                try await output.write(ByteBuffer(bytes: $0))
            }
            try await output.finish(nil)
        }
        return Response(
            status: .ok, headers: [.contentType: "application/octet-stream"], body: body)
    }

    private func receiveAttributes(_ call: APICall, _ parameters: CatalogParameters) async throws
        -> Response
    {
        guard try await driver.read({ !$0.modes.contains(.readOnly) }) else {
            throw UploadServiceError.readOnly
        }
        let (claim, base) = try await versions(of: call, parameters, requiring: .change)
        // As with other changes, an admin's own quota does not apply to another owner's dataset.
        let quota = claim.owner == call.token?.owner ? call.token?.quotaByteCount : nil
        let budget = BodyBudget.shared
        let merge = try await budget.withMemory(
            byteCount: Self.attributeMemoryByteCount, for: call.token?.owner
        ) {
            try await budget.withDeadline(for: call.context) {
                call.context.acceptBody()
                var pieces = call.request.body.makeAsyncIterator()
                return try await attributes.receive(
                    into: claim, base: base, amendedAt: parameters.amendedAt.map { LogTime($0) },
                    merges: parameters.merges,
                    quotaByteCount: quota
                ) {
                    try await pieces.next().map { Array(buffer: $0) }
                }
            }
        }
        if let merge { return try .json(merge) }
        return try .json(await document(of: claim))
    }

    /// For a request that preserves a version, whose author may expect what the bucket shows.
    func document(ofPreserved claim: Claim) async throws -> CatalogVersion {
        var document = try await document(of: claim)
        let newest = try await driver.read { state in
            claim.version.flatMap { state.version(.latest, of: $0.dataset) }
        }
        guard newest?.id == claim.id, newest?.version?.amendedAttributes != nil else {
            return document
        }
        document.warning =
            "\(claim.reference) lacks the S3 attributes that were changed after it; to make a "
            + "version with them, run `ingest-cli commit --new-version` (new-version=true)"
        return document
    }

    private func versions(
        of call: APICall, _ parameters: CatalogParameters, requiring permission: Permission?
    ) async throws -> (claim: Claim, base: Claim?) {
        let dataset = try await dataset(of: call, requiring: permission)
        let claim = try await version(call.secondArgument, of: dataset, in: .pinned)
        guard let selector = parameters.base else { return (claim, nil) }
        let base = try await version(selector, of: dataset, in: .pinnedOrRemoved)
        return (claim, base)
    }
}
