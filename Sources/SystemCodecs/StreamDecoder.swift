import Glibc

/// Why data cannot be decoded.
package struct CodecError: Error, Equatable, CustomStringConvertible {
    package let description: String
}

/// Decompresses xz or bzip2 data piece by piece. Concatenated streams are one body.
///
/// The library is loaded at run time, so that only such data requires it.
package final class StreamDecoder {
    package enum Format: Sendable { case xz, bzip2 }

    private typealias Stream = UnsafeMutableRawPointer
    private typealias BeginXZ = @convention(c) (Stream, UInt64, UInt32) -> Int32
    private typealias BeginBzip2 = @convention(c) (Stream, Int32, Int32) -> Int32
    private typealias CodeXZ = @convention(c) (Stream, Int32) -> Int32
    private typealias CodeBzip2 = @convention(c) (Stream) -> Int32
    private typealias End = @convention(c) (Stream) -> Void

    /// `lzma_stream` and `bz_stream` have these fields at the same offsets on 64-bit systems. The
    /// counts of the latter have 32 bits.
    private enum Field {
        static let (input, inputCount, output, outputCount) = (0, 8, 24, 32)
        static let streamByteCount = 256
    }

    /// Enough for a dictionary of 128 MiB.
    private static let memoryByteLimit: UInt64 = 130 << 20
    /// Without this flag, liblzma skips a check that it does not know.
    private static let tellUnsupportedCheck: UInt32 = 2

    /// Whether the data so far ends with a complete stream.
    package private(set) var isAtStreamEnd = false

    private let format: Format
    private let stream: Stream
    private let begin: (Stream) -> Int32
    private let code: (Stream) -> Int32
    private let end: End
    private var isOpen = false
    private var hasEndedStream = false
    /// As bzip2 does, it ignores what follows the last stream.
    private var isPastEnd = false

    package init(_ format: Format) throws(CodecError) {
        let (library, package) =
            format == .xz ? ("liblzma.so.5", "liblzma5") : ("libbz2.so.1", "libbz2-1.0")
        let handle = dlopen(library, RTLD_NOW)
        func function<Function>(_ name: String) throws(CodecError) -> Function {
            guard let handle, let address = dlsym(handle, name) else {
                throw CodecError(description: "cannot load \(library); install \(package)")
            }
            return unsafeBitCast(address, to: Function.self)
        }
        if format == .xz {
            let start: BeginXZ = try function("lzma_stream_decoder")
            let step: CodeXZ = try function("lzma_code")
            (begin, code) = (
                { start($0, Self.memoryByteLimit, Self.tellUnsupportedCheck) }, { step($0, 0) }
            )
            end = try function("lzma_end")
        } else {
            let start: BeginBzip2 = try function("BZ2_bzDecompressInit")
            let step: CodeBzip2 = try function("BZ2_bzDecompress")
            (begin, code) = ({ start($0, 0, 0) }, { step($0) })
            end = try function("BZ2_bzDecompressEnd")
        }
        self.format = format
        stream = .allocate(byteCount: Field.streamByteCount, alignment: 16)
    }

    deinit {
        if isOpen { end(stream) }
        stream.deallocate()
    }

    /// Takes one step. More may follow without more input, until a call returns 0.
    ///
    /// - Parameter input: Moved past the bytes that were consumed.
    /// - Returns: The number of bytes written.
    package func decode(
        _ input: inout UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
    ) throws(CodecError) -> Int {
        if isPastEnd { input = UnsafeRawBufferPointer(rebasing: input[input.count...]) }
        if !isOpen {
            guard !input.isEmpty else { return 0 }
            stream.initializeMemory(as: UInt8.self, repeating: 0, count: Field.streamByteCount)
            guard begin(stream) == 0 else { throw CodecError(description: "out of memory") }
            (isOpen, isAtStreamEnd) = (true, false)
        }
        let (given, room) = (min(input.count, 1 << 30), min(output.count, 1 << 30))
        store(input.baseAddress, at: Field.input, count: given, at: Field.inputCount)
        store(output.baseAddress, at: Field.output, count: room, at: Field.outputCount)
        let status = code(stream)
        input = UnsafeRawBufferPointer(rebasing: input[(given - count(at: Field.inputCount))...])
        let written = room - count(at: Field.outputCount)
        switch (format, status) {
        // The last one is LZMA_BUF_ERROR, which only asks for input.
        case (_, 0), (.xz, 10): break
        case (.xz, 1), (.bzip2, 4):
            end(stream)
            (isOpen, isAtStreamEnd, hasEndedStream) = (false, true, true)
        case (.bzip2, -5) where hasEndedStream:
            end(stream)
            (isOpen, isAtStreamEnd, isPastEnd) = (false, true, true)
        case (.xz, 3), (.xz, 8):
            let what = status == 3 ? "an integrity check" : "a filter or option"
            throw CodecError(
                description: "its xz data has \(what) that the installed liblzma does not support")
        case (.xz, 5), (.bzip2, -3): throw CodecError(description: "out of memory")
        case (.xz, 6):
            throw CodecError(description: "its xz dictionary exceeds 128 MiB; unpack it with xz -d")
        default: throw CodecError(description: "the \(format) data is corrupt (status \(status))")
        }
        return written
    }

    private func store(_ address: UnsafeRawPointer?, at field: Int, count: Int, at countField: Int)
    {
        stream.storeBytes(of: address, toByteOffset: field, as: UnsafeRawPointer?.self)
        if format == .xz {
            stream.storeBytes(of: count, toByteOffset: countField, as: Int.self)
        } else {
            stream.storeBytes(of: UInt32(count), toByteOffset: countField, as: UInt32.self)
        }
    }

    private func count(at field: Int) -> Int {
        format == .xz
            ? stream.load(fromByteOffset: field, as: Int.self)
            : Int(stream.load(fromByteOffset: field, as: UInt32.self))
    }
}
