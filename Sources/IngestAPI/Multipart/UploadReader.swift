import Importer

/// Reads the entries of an upload from a multipart body: the parser with Kubo's meaning of parts.
///
/// The parts of a nested multipart body are treated as parts of the form.
/// Memory is bounded by two parsers, one header and one symlink target.
package struct UploadReader {
    package enum Event {
        case beginFile(UploadEntry)
        /// At least one byte of the open file; valid as long as the input is, at least until the
        /// next call.
        case data(UnsafeRawBufferPointer)
        case endFile
        case directory(UploadEntry)
        case symlink(UploadEntry, target: [UInt8])
    }

    /// Everything known between two bytes of a body; from it reading can go on elsewhere.
    package struct State: Equatable, Sendable, Codable {
        package fileprivate(set) var parser = MultipartParser.State()
        /// The open part when it is a directory or symlink; these are complete only at their end.
        fileprivate var pending: PartHeader?
        fileprivate var symlinkTarget: [UInt8] = []
        /// Set inside a nested body, where `pending` holds the enclosing part.
        fileprivate var nested: NestedMultipartParser.State?
        fileprivate var nestedPending: PartHeader?

        /// The open directory or symlink at the current nesting level.
        fileprivate var pendingEntry: PartHeader? {
            get { nested == nil ? pending : nestedPending }
            set { if nested == nil { pending = newValue } else { nestedPending = newValue } }
        }

        package init() {}
    }

    private var parser: MultipartParser
    private var nested: NestedMultipartParser?
    private var rest: State
    private let followsKubo: Bool
    private let isFromBrowser: Bool
    /// Kubo's client encodes a space in a file name as a plus. Other HTTP clients do not.
    package var plusIsSpace = true
    /// Without it, a part that declares a checksum is refused. A reader with it cannot be resumed.
    package var makeVerifier: PartVerifierFactory?
    private var verifier: (any PartVerifier)?
    /// A part with an empty file name that has had no content yet.
    private var unchosen: UploadEntry?
    /// The content that follows the `beginFile` of such a part.
    private var firstBytes: UnsafeRawBufferPointer?
    private var hasSkippedPart = false
    private var hasEntry = false

    /// - Parameters:
    ///   - followsKubo: See `UploadEntry`.
    ///   - isFromBrowser: Skips empty parts with an empty file name, which stand for file inputs
    ///     without a chosen file. Other clients send an empty standard input in the same way.
    ///     Such a reader cannot be resumed.
    package init(
        boundary: MultipartBoundary, limits: MultipartLimits = MultipartLimits(),
        resuming state: State = State(), followsKubo: Bool = false, isFromBrowser: Bool = false
    ) {
        parser = MultipartParser(boundary: boundary, limits: limits, resuming: state.parser)
        nested = state.nested.map { NestedMultipartParser(resuming: $0, limits: limits) }
        rest = state
        self.followsKubo = followsKubo
        self.isFromBrowser = isFromBrowser
    }

    /// A point from which reading can be resumed. Read it only after `next` has returned nil.
    package var state: State {
        var state = rest
        state.parser = parser.state
        state.nested = nested?.state
        return state
    }

    /// The next event of `input`, which is moved past the bytes taken; nil when it is used up.
    ///
    /// The bytes of `input` must stay valid until this returns nil.
    ///
    /// - Throws: After an error the reader is of no use.
    package mutating func next(
        _ input: inout UnsafeRawBufferPointer
    ) throws(UploadError) -> Event? {
        if let bytes = firstBytes.take() { return .data(bytes) }
        while let event = try parserNext(&input) {
            try verify(event)
            switch event {
            case .partBegin(let header):
                if let event = try begin(header) { return event }
            case .data(let bytes):
                if let entry = unchosen.take() {
                    (firstBytes, hasEntry) = (bytes, true)
                    return .beginFile(entry)
                }
                guard let pending = rest.pendingEntry else { return .data(bytes) }
                try take(bytes, for: pending)
            case .partEnd:
                guard unchosen.take() != nil else { return try end() }
                hasSkippedPart = true
            }
        }
        return nil
    }

    /// Must be called when the body has ended.
    ///
    /// - Throws: `multipart` when the body was cut, `noEntries` when it is whole and has none.
    package func finish() throws(UploadError) {
        do {
            try parser.finish()
        } catch {
            throw .multipart(error)
        }
        guard parser.state.partCount > 0 else { throw .noEntries }
        guard hasEntry || !hasSkippedPart else { throw .noFileChosen }
    }

    private mutating func parserNext(
        _ input: inout UnsafeRawBufferPointer
    ) throws(UploadError) -> MultipartParser.Event? {
        do {
            return try flattenedNext(&input)
        } catch {
            throw .multipart(error)
        }
    }

    private mutating func verify(_ event: MultipartParser.Event) throws(UploadError) {
        let part = parser.state.partCount
        if case .partBegin(let header) = event {
            let enclosing = nested == nil ? nil : rest.pending?.declarations
            if let field = (enclosing ?? (makeVerifier == nil ? header.declarations : nil))?.first {
                throw .declaration(
                    part: part,
                    "\(field.name) cannot be verified in a resumable upload or on a nested form; "
                        + "omit it, or POST a plain form to /add/NAME/")
            }
        }
        do {
            switch event {
            case .partBegin(let header):
                verifier = try header.declarations.flatMap { try makeVerifier?($0) }
            case .data(let bytes): verifier?.append(bytes)
            case .partEnd: try verifier.take()?.verify()
            }
        } catch {
            throw .declaration(part: part, "\(error)")
        }
    }

    /// The parser's next event, with each multipart part replaced by the parts inside it.
    private mutating func flattenedNext(
        _ input: inout UnsafeRawBufferPointer
    ) throws(MultipartError) -> MultipartParser.Event? {
        while true {
            if let event = try nested?.next() { return event }
            guard let event = try parser.next(&input) else { return nil }
            switch event {
            case .partBegin(let header):
                guard let boundary = header.nestedBoundary else { return event }
                let start = NestedMultipartParser.State(
                    boundary: boundary, fieldName: header.fieldName,
                    outerOffset: parser.state.bodyOffset, outerPartNumber: parser.state.partCount)
                nested = NestedMultipartParser(resuming: start, limits: parser.limits)
                (rest.nested, rest.pending) = (start, header)
            case .data(let bytes) where nested != nil:
                nested?.input = bytes
            case .partEnd where nested != nil:
                try nested?.finish()
                (nested, rest.nested, rest.pending) = (nil, nil, nil)
            case .data, .partEnd:
                return event
            }
        }
    }

    private mutating func begin(_ header: PartHeader) throws(UploadError) -> Event? {
        let entry = try entry(header)
        if isFromBrowser, header.kind == .file, header.filename == [] {
            unchosen = entry
            return nil
        }
        hasEntry = true
        if header.kind == .file { return .beginFile(entry) }
        rest.pendingEntry = header
        return nil
    }

    private mutating func take(
        _ bytes: UnsafeRawBufferPointer, for pending: PartHeader
    ) throws(UploadError) {
        guard pending.kind == .symlink else {
            throw .directoryWithBody(
                part: parser.state.partCount, path: pending.filename?.shown ?? "")
        }
        rest.symlinkTarget.append(
            contentsOf: bytes.prefix(TreeImporter.maximumSymlinkTargetByteCount + 1))
        guard rest.symlinkTarget.count <= TreeImporter.maximumSymlinkTargetByteCount else {
            throw .symlinkTargetTooLong(
                part: parser.state.partCount, limit: TreeImporter.maximumSymlinkTargetByteCount)
        }
    }

    private mutating func end() throws(UploadError) -> Event {
        guard let header = rest.pendingEntry else { return .endFile }
        let target = rest.symlinkTarget
        rest.pendingEntry = nil
        rest.symlinkTarget = []
        let entry = try entry(header)
        return header.kind == .directory ? .directory(entry) : .symlink(entry, target: target)
    }

    private func entry(_ header: PartHeader) throws(UploadError) -> UploadEntry {
        do {
            return try UploadEntry(header, followsKubo: followsKubo, plusIsSpace: plusIsSpace)
        } catch {
            throw .entry(part: parser.state.partCount, error)
        }
    }
}

/// Why the body of an upload was refused.
package enum UploadError: Error, CustomStringConvertible {
    case multipart(MultipartError)
    case entry(part: Int, UploadEntryError)
    case directoryWithBody(part: Int, path: String)
    case symlinkTargetTooLong(part: Int, limit: Int)
    /// A checksum or a range in the part's header is wrong, or cannot be verified.
    case declaration(part: Int, String)
    case noEntries
    case noFileChosen

    package var description: String {
        switch self {
        case .multipart(let error):
            error.description
        case .entry(let part, let error):
            "part \(part): \(error)"
        case .directoryWithBody(let part, let path):
            "part \(part): directory “\(path)” has a body; a directory part must be empty"
        case .symlinkTargetTooLong(let part, let limit):
            "part \(part): the symlink target is longer than \(limit) bytes"
        case .declaration(let part, let problem):
            "part \(part): \(problem)"
        case .noEntries:
            "the form has no parts; send at least one file"
        case .noFileChosen:
            "no file was chosen in the form, so nothing was changed; choose a file"
        }
    }
}
