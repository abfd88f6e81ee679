import ClusterCore
import EditService
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// An upload without a journal, which ends with its request. One task at a time uses it.
package final class SingleRequestUpload {
    package struct Request {
        package fileprivate(set) var parameters: AddParameters
        /// `nil` for a file or a tar without a form around it.
        package let boundary: MultipartBoundary?
        let log: Logger
        /// The ID of the requesting token.
        package var author: String?
        /// The length of the rest of the body, if known.
        package var expectedByteCount: Int?
        /// Reads parts as Kubo does, and commits each top-level entry as a root of its own.
        package var followsKubo = false
        /// The body is verified at its end, so no root may be committed before that.
        package var isVerified = false
        /// See `UploadReader`.
        package var isFromBrowser = false
        /// The form follows HTML, and not IPFS: a plus is literal, and every file has a name.
        package var isPlainForm = false
        /// The state must remember the result under the ID of the upload.
        package var needsRecord = false
        package var progress: ProgressReport?
        package var makePartVerifier: PartVerifierFactory?
        /// Receives each finished entry, with the peers of the newest shard.
        package var report: (ImportedEntry, [PeerID]) throws -> Void = { _, _ in }

        package init(_ parameters: AddParameters, boundary: MultipartBoundary?, log: Logger) {
            self.parameters = parameters
            self.boundary = boundary
            self.log = log
        }

        fileprivate func makeReader(_ boundary: MultipartBoundary) -> UploadReader {
            var limits = MultipartLimits()
            limits.hasLiteralBackslashes = isPlainForm
            var reader = UploadReader(
                boundary: boundary, limits: limits, followsKubo: followsKubo,
                isFromBrowser: isFromBrowser)
            reader.plusIsSpace = !isPlainForm
            reader.makeVerifier = makePartVerifier
            return reader
        }

        /// The name of an archive does not matter.
        fileprivate func makeArchiveReader(_ boundary: MultipartBoundary) -> UploadReader {
            var reader = UploadReader(boundary: boundary)
            reader.makeVerifier = makePartVerifier
            return reader
        }
    }

    private let maker: UploadMaker
    private var request: Request
    private let content: any UploadContent
    /// `nil` after a commit or an abort.
    private var session: UploadSession?

    package init(_ id: UploadID, _ request: Request, maker: UploadMaker) async throws {
        self.maker = maker
        self.request = request
        if let small = try await Self.openSmallEdit(id, request, maker) {
            content = try Self.makeContent(request, small, maker)
            session = small
            return
        }
        let opened = try await Self.open(id, request, maker) {
            try Self.makeContent(request, $0, maker)
        }
        content = opened.source
        session = opened.session
    }

    deinit {
        guard let open = self.session else { return }
        // A deinitializer cannot wait, and nothing else refers to these objects any more.
        nonisolated(unsafe) let (content, session) = (content, open)
        Task {
            await content.abandon()
            await session.abort(reason: "the client disconnected before the response started")
        }
    }

    /// Set once another request has aborted the upload. It explains any other error.
    package var abortError: (any Error)? { session?.abortError }

    /// - Parameter piece: From `UploadBody.next`.
    package func take(_ piece: ByteBuffer) async throws {
        if let abortError { throw abortError }
        try await content.prepare()
        try await content.take(piece)
        while request.followsKubo, let tree = content as? FileTreeContent, tree.isAtNextRoot {
            _ = try await finish()
            // Only the first root has the version that the client knew about.
            request.parameters.pin.version.expectedVersion = nil
            request.parameters.pin.version.number = nil
            request.parameters.replaces = true
            let next = try await Self.open(.random(), request, maker) {
                try maker.makePipeline(request.parameters, $0)
            }
            session = next.session
            try await tree.beginNextRoot(with: next.source)
        }
        request.expectedByteCount? -= piece.readableBytes
    }

    package func finish() async throws -> UploadResult {
        guard let open = session else { preconditionFailure("the upload has ended") }
        let result = try await open.commit(content, expecting: nil)
        session = nil
        return result
    }

    /// Does nothing after a commit or an earlier abort.
    package func abort(reason: String) async {
        guard let open = session else { return }
        session = nil
        await content.abandon()
        await open.abort(reason: reason)
    }

    private static func makeContent(
        _ request: Request, _ session: UploadSession, _ maker: UploadMaker
    ) throws -> any UploadContent {
        let parameters = request.parameters
        guard parameters.format != .tar else {
            return TarContent(
                parameters, form: request.boundary.map(request.makeArchiveReader),
                byteCount: request.expectedByteCount, isResumable: false,
                pipeline: try maker.makePipeline(parameters, session))
        }
        guard let boundary = request.boundary else {
            return try RawFileContent(name: "", pipeline: maker.makePipeline(parameters, session))
        }
        let form = request.makeReader(boundary)
        guard parameters.format != .car else {
            let archive = ArchiveImport(
                sink: session, storage: maker.peer.storage, slabs: maker.slabs)
            return ArchiveContent(form: form, archive: archive)
        }
        let tree = FileTreeContent(
            boundary: boundary, pipeline: try maker.makePipeline(parameters, session),
            progress: request.progress)
        tree.reader = form
        tree.requiresNames = request.isPlainForm
        tree.splitsRoots =
            try request.followsKubo && !request.isVerified && parameters.target == nil
            && !parameters.importOptions().wrap
        return tree
    }

    /// - Returns: `nil` unless the request is a short form, file or CAR with a target.
    private static func openSmallEdit(_ id: UploadID, _ request: Request, _ maker: UploadMaker)
        async throws -> UploadSession?
    {
        let parameters = request.parameters
        guard parameters.target != nil, parameters.format != .tar, parameters.base == nil,
            Payload.fitsInMemory(request.expectedByteCount)
        else { return nil }
        if request.needsRecord, try await !maker.editor.sharesUploads() { return nil }
        var (options, token) = try await maker.admit(parameters, author: request.author)
        options.expectedByteCount = request.expectedByteCount
        let session = maker.makeSession(
            id, options, parameters, token: token, base: nil, isResumable: false,
            buffers: true, log: request.log)
        if request.needsRecord { session.edit?.terms.keyedUpload = id }
        session.report = request.report
        return session
    }

    private static func open<Source>(
        _ id: UploadID, _ request: Request, _ maker: UploadMaker,
        makeSource: (UploadSession) throws -> Source
    ) async throws -> (session: UploadSession, source: Source) {
        try await maker.withNewSession(
            id, request.parameters, author: request.author,
            expectedByteCount: request.expectedByteCount,
            isResumable: false, isRepeatable: request.expectedByteCount != nil, log: request.log
        ) { session in
            session.report = request.report
            let source = try makeSource(session)
            try await session.open()
            return (session: session, source: source)
        }
    }
}
