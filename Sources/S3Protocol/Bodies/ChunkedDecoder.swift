/// Removes the `aws-chunked` framing from a body, and verifies the signatures in it.
///
/// The format is that of HTTP's chunked coding: `SIZE[;chunk-signature=HEX]`, the bytes, and after
/// a chunk of size 0 the trailer lines and an empty line.
struct ChunkedDecoder {
    private enum State: Equatable {
        case size
        case data(remaining: Int)
        case endOfData, trailer
    }

    private static let lineByteLimit = 256
    private static let trailerLineLimit = 8

    private var state = State.size
    private var line: [UInt8] = []
    /// `nil` if signatures are absent or cannot be verified.
    private var chain: SignatureChain?
    private let chunkDigest: Digest?
    private var chunkSignature: String?
    private var trailerLines: [(name: String, value: String)] = []
    private var trailerLineCount = 0

    init(chain: SignatureChain?) {
        self.chain = chain
        chunkDigest = chain.map { _ in Digest(.sha256) }
    }

    /// - Returns: The ranges of `bytes` that are content.
    mutating func decode(_ bytes: UnsafeRawBufferPointer) throws(S3Error) -> [Range<Int>] {
        var (ranges, offset) = ([Range<Int>](), 0)
        while offset < bytes.count {
            guard case .data(let remaining) = state else {
                try take(bytes[offset])
                offset += 1
                continue
            }
            let range = offset..<offset + min(remaining, bytes.count - offset)
            chunkDigest?.update(UnsafeRawBufferPointer(rebasing: bytes[range]))
            ranges.append(range)
            offset = range.upperBound
            state =
                range.count == remaining ? .endOfData : .data(remaining: remaining - range.count)
        }
        return ranges
    }

    /// - Returns: The trailer's fields, without its signature.
    mutating func finish() throws(S3Error) -> [(name: String, value: String)] {
        guard state == .trailer, line.isEmpty else {
            throw S3Error(.incompleteBody, "the aws-chunked body is truncated")
        }
        let signatureName = "x-amz-trailer-signature"
        let fields = trailerLines.filter { $0.name != signatureName }
        if !fields.isEmpty {
            let signature = trailerLines.first { $0.name == signatureName }?.value
            try chain?.verify(signature, ofTrailer: fields.map { "\($0):\($1)\n" }.joined())
        }
        return fields
    }

    private mutating func take(_ byte: UInt8) throws(S3Error) {
        guard byte == UInt8(ascii: "\n") else {
            guard line.count < Self.lineByteLimit else {
                throw Self.malformed("a line is too long")
            }
            return line.append(byte)
        }
        let text = line.trimmed.lossyText
        line.removeAll(keepingCapacity: true)
        switch state {
        case .size: try beginChunk(text)
        case .endOfData:
            guard text.isEmpty else { throw Self.malformed("a chunk is longer than its size") }
            try endChunk()
            state = .size
        case .trailer: try addTrailerLine(text)
        case .data: preconditionFailure("content is not read by lines")
        }
    }

    private mutating func beginChunk(_ text: String) throws(S3Error) {
        let (digits, rest) = text.halves(at: ";") ?? (text, "")
        guard digits.allSatisfy(\.isHexDigit), let size = Int(digits, radix: 16) else {
            throw Self.malformed("a chunk does not begin with its size")
        }
        chunkSignature = rest.halves(at: "=").flatMap { $0 == "chunk-signature" ? $1 : nil }
        state = size == 0 ? .trailer : .data(remaining: size)
        if size == 0 { try endChunk() }
    }

    private mutating func endChunk() throws(S3Error) {
        if let chunkDigest { try chain?.verify(chunkSignature, ofChunk: chunkDigest.finish()) }
    }

    /// Clients differ in the number of empty lines that they send.
    private mutating func addTrailerLine(_ text: String) throws(S3Error) {
        trailerLineCount += 1
        guard trailerLineCount <= Self.trailerLineLimit else {
            throw S3Error(.malformedTrailer, "the trailer has too many lines")
        }
        if text.isEmpty { return }
        guard let (name, value) = text.halves(at: ":") else {
            throw S3Error(.malformedTrailer, "a line of the trailer has no colon")
        }
        trailerLines.append((name.lowercased(), value.utf8.trimmed.lossyText))
    }

    private static func malformed(_ reason: String) -> S3Error {
        S3Error(.invalidRequest, "the aws-chunked body is malformed: \(reason)")
    }
}
