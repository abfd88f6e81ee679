import Multiformats

/// A path's bytes, which need not be UTF-8.
struct WirePath: WireValue {
    let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    var wire: CBOR { .bytes(bytes) }

    init(wire: CBOR) throws(WireError) {
        guard let bytes = wire.bytesValue else { throw .badValue(what: "path") }
        self.bytes = bytes
    }
}

/// `[sequence]` or `[from, to]`.
extension Reversions.Cause: WireValue {
    var wire: CBOR {
        switch self {
        case .discard(let sequence): .array([ClaimID(rawValue: sequence).wire])
        case .newest(let from, let to): .array([from.wire, to.wire])
        }
    }

    init(wire: CBOR) throws(WireError) {
        let numbers = try [ClaimID](wire: wire)
        switch numbers.count {
        case 1: self = .discard(sequence: numbers[0].rawValue)
        case 2: self = .newest(from: numbers[0], to: numbers[1])
        default: throw .badValue(what: "cause of a reversion")
        }
    }
}

extension Reversions: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("paths", floors.paths.map(WirePath.init))
        fields.put("times", floors.paths.compactMap { floors.times[$0] })
        fields.put("cause", optional: announcement?.cause)
        fields.put("announced", optional: announcement?.paths.map(WirePath.init))
        fields.put("lastShown", optional: lastShown)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "reversions")
        let paths: [WirePath] = try fields.take("paths")
        let times: [LogTime] = try fields.take("times")
        guard paths.count == times.count else { throw .badValue(what: "reversions.times") }
        self.init()
        for (path, time) in zip(paths, times) { floors.insert(path.bytes, at: time) }
        if let cause: Cause = try fields.takeOptional("cause") {
            let announced: [WirePath] = try fields.take("announced")
            announcement = Announcement(cause: cause, paths: announced.map(\.bytes))
        }
        lastShown = try fields.takeOptional("lastShown")
        try fields.finish()
    }
}
