/// The parts of a completed multipart upload, for reads by part number.
package struct PartTable: Equatable, Sendable {
    package struct Part: Equatable, Sendable {
        package let byteCount: Int
        package let checksum: String?
    }

    /// Keeps the attributes of an object small, whatever its number of parts.
    private static let storedByteLimit = 4096

    package let parts: [Part]

    /// Omits the checksums if they do not fit. `nil` if the sizes do not fit either.
    static func fitting(_ parts: [Part]) -> PartTable? {
        [parts, parts.map { Part(byteCount: $0.byteCount, checksum: nil) }].map(PartTable.init)
            .first { $0.stored.utf8.count <= storedByteLimit }
    }

    /// The bytes of a part, counting from 1; `nil` if there is no such part.
    package func range(ofPart number: Int) -> Range<Int>? {
        guard parts.indices.contains(number - 1) else { return nil }
        let start = parts.prefix(number - 1).reduce(0) { $0 + $1.byteCount }
        return start..<start + parts[number - 1].byteCount
    }

    /// Runs of equal parts as `COUNT:SIZE[:CHECKSUM]`, separated by commas.
    var stored: String {
        var runs: [(count: Int, part: Part)] = []
        for part in parts {
            if runs.last?.part == part {
                runs[runs.count - 1].count += 1
            } else {
                runs.append((1, part))
            }
        }
        return runs.map { "\($0):\($1.byteCount)" + ($1.checksum.map { ":" + $0 } ?? "") }
            .joined(separator: ",")
    }
}

extension PartTable {
    init?(stored: String) {
        var parts: [Part] = []
        for run in stored.fields(separatedBy: ",").map({ $0.fields(separatedBy: ":") }) {
            guard run.count >= 2, let count = run[0].naturalNumber, let size = run[1].naturalNumber,
                count <= S3Limits.partNumbers.upperBound - parts.count,
                size <= S3Limits.bodyByteCount
            else { return nil }
            parts += repeatElement(
                Part(byteCount: size, checksum: run.dropFirst(2).first), count: count)
        }
        self.parts = parts
    }
}
