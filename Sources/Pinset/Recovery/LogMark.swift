import Multiformats

/// A command that the log has had. Each disk keeps the last one that its daemon had applied, because
/// a state and its log can be rolled back together, and an index alone can then be reached again.
package struct LogMark: Equatable, Sendable {
    package let index: LogIndex
    private let request: [UInt8]

    /// `nil` if the last entry of the log began an epoch or repeated a request.
    package init?(_ state: PinsetState) {
        guard let last = state.request(at: state.appliedIndex) else { return nil }
        (index, request) = (state.appliedIndex, last.bytes)
    }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var fields = try FieldReader(try Wire.decode(bytes), "log mark")
        index = try fields.take("index")
        request = try fields.takeBytes("request")
        try fields.finish()
    }

    package var encoded: [UInt8] {
        var fields = FieldWriter()
        fields.put("index", index)
        fields.put("request", bytes: request)
        return fields.wire.encoded
    }

    /// Whether a state is known not to include this command. A recovery has decided on earlier epochs.
    package func isMissing(from state: PinsetState) -> Bool {
        index.epoch >= state.appliedIndex.epoch && index > state.requests.forgottenThrough
            && state.request(at: index)?.bytes != request
    }
}
