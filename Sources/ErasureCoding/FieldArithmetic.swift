import CGaloisField
import Glibc

/// Matrices and buffers over GF(256), computed by ISA-L or by portable code with equal results.
///
/// The functions are those of ISA-L's `erasure_code.h`. The tables of one implementation mean nothing
/// to the other.
package struct FieldArithmetic: Sendable, CustomStringConvertible {
    typealias Input = UnsafePointer<UInt8>
    typealias Output = UnsafeMutablePointer<UInt8>
    typealias Multiply = @convention(c) @Sendable (UInt8, UInt8) -> UInt8
    typealias GenerateMatrix = @convention(c) @Sendable (Output, Int32, Int32) -> Void
    typealias InvertMatrix = @convention(c) @Sendable (Output, Output, Int32) -> Int32
    typealias ExpandTables = @convention(c) @Sendable (Int32, Int32, Input, Output) -> Void
    typealias Encode =
        @convention(c) @Sendable (
            Int32, Int32, Int32, Input, UnsafePointer<UnsafeRawPointer?>,
            UnsafePointer<UnsafeMutableRawPointer?>
        ) -> Void

    /// Names the implementation for an operator.
    package private(set) var description: String
    let multiply: Multiply
    let generateCauchyMatrix: GenerateMatrix
    let invertMatrix: InvertMatrix
    let expandTables: ExpandTables
    let encode: Encode

    static let portable = FieldArithmetic(
        description: "portable code", multiply: ingestd_gf_multiply,
        generateCauchyMatrix: ingestd_gf_generate_cauchy_matrix,
        invertMatrix: ingestd_gf_invert_matrix, expandTables: ingestd_gf_expand_tables,
        encode: ingestd_gf_encode)

    /// The implementation that this process uses.
    package static let preferred = preferring(
        libraryAt: getenv("INGESTD_ISAL_LIBRARY").map { String(cString: $0) } ?? "libisal.so.2")

    /// ISA-L, which is faster, or the portable code if that cannot be loaded.
    static func preferring(libraryAt path: String) -> FieldArithmetic {
        do {
            return try FieldArithmetic(libraryAt: path)
        } catch {
            var fallback = portable
            fallback.description += ", because ISA-L cannot be loaded (\(error.reason))"
            return fallback
        }
    }
}

/// Loads ISA-L at run time, so that the programs start without it.
extension FieldArithmetic {
    struct LoaderError: Error {
        let reason = dlerror().map { String(cString: $0) } ?? "unknown loader error"
    }

    init(libraryAt path: String) throws(LoaderError) {
        guard let handle = dlopen(path, RTLD_NOW) else { throw LoaderError() }
        description = "ISA-L (\(path))"
        multiply = try Self.function("gf_mul", in: handle)
        generateCauchyMatrix = try Self.function("gf_gen_cauchy1_matrix", in: handle)
        invertMatrix = try Self.function("gf_invert_matrix", in: handle)
        expandTables = try Self.function("ec_init_tables", in: handle)
        encode = try Self.function("ec_encode_data", in: handle)
    }

    private static func function<Function>(
        _ name: String, in handle: UnsafeMutableRawPointer
    ) throws(LoaderError) -> Function {
        guard let address = dlsym(handle, name) else { throw LoaderError() }
        return unsafeBitCast(address, to: Function.self)
    }
}
