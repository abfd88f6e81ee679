/// Parses the multipart body inside one part of a form. Errors give positions in the outer body.
struct NestedMultipartParser {
    struct State: Equatable, Sendable, Codable {
        let boundary: MultipartBoundary
        /// The enclosing part's field name, which nested parts without one inherit.
        let fieldName: [UInt8]
        let outerOffset: UInt64
        let outerPartNumber: Int
        var parser = MultipartParser.State()
    }

    private let initial: State
    private var parser: MultipartParser
    /// Payload of the enclosing part that `next` has yet to parse. Borrowed, not copied.
    var input = UnsafeRawBufferPointer(start: nil, count: 0)

    init(resuming state: State, limits: MultipartLimits) {
        initial = state
        parser = MultipartParser(boundary: state.boundary, limits: limits, resuming: state.parser)
    }

    var state: State {
        precondition(input.isEmpty, "the state does not include unparsed input")
        var state = initial
        state.parser = parser.state
        return state
    }

    /// The next event, or nil when `input` is exhausted.
    mutating func next() throws(MultipartError) -> MultipartParser.Event? {
        let event: MultipartParser.Event?
        do {
            event = try parser.next(&input)
        } catch {
            throw located(error.problem)
        }
        guard case .partBegin(let header) = event else { return event }
        guard header.nestedBoundary == nil else {
            throw located(.headerValue(field: "Content-Type", .nestedTooDeeply))
        }
        guard header.fieldName.isEmpty else { return event }
        var named = PartHeader(
            kind: header.kind, fieldName: initial.fieldName, filename: header.filename,
            isFilenameDecoded: header.isFilenameDecoded)
        named.declarations = header.declarations
        return .partBegin(named)
    }

    /// Call at the end of the enclosing part. Throws if the nested body is truncated or empty.
    func finish() throws(MultipartError) {
        do {
            try parser.finish()
        } catch {
            throw located(error.problem)
        }
        guard parser.state.partCount > 0 else { throw located(.emptyBody) }
    }

    private func located(_ problem: MultipartProblem) -> MultipartError {
        MultipartError(
            problem: problem, bodyOffset: initial.outerOffset + parser.state.bodyOffset,
            partNumber: initial.outerPartNumber, nestedPartNumber: parser.state.partCount)
    }
}
