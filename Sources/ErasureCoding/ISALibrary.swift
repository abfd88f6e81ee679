import Glibc
import Synchronization

/// The functions of ISA-L's `erasure_code.h`, loaded at run time so that only erasure coding
/// requires the library.
struct ISALibrary: Sendable {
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

    let multiply: Multiply
    let generateCauchyMatrix: GenerateMatrix
    let invertMatrix: InvertMatrix
    let expandTables: ExpandTables
    let encode: Encode

    /// Locked because any thread may load first. A failure is not cached, so installing the library
    /// takes effect without a restart.
    private static let loaded = Mutex<ISALibrary?>(nil)

    static func load() throws(ErasureError) -> ISALibrary {
        if let library = loaded.withLock({ $0 }) { return library }
        let path = getenv("INGESTD_ISAL_LIBRARY").map { String(cString: $0) } ?? "libisal.so.2"
        let library = try ISALibrary(path: path)
        loaded.withLock { $0 = library }
        return library
    }

    init(path: String) throws(ErasureError) {
        guard let handle = dlopen(path, RTLD_NOW) else { throw Self.loaderError() }
        multiply = try Self.function("gf_mul", in: handle)
        generateCauchyMatrix = try Self.function("gf_gen_cauchy1_matrix", in: handle)
        invertMatrix = try Self.function("gf_invert_matrix", in: handle)
        expandTables = try Self.function("ec_init_tables", in: handle)
        encode = try Self.function("ec_encode_data", in: handle)
    }

    private static func function<Function>(
        _ name: String, in handle: UnsafeMutableRawPointer
    ) throws(ErasureError) -> Function {
        guard let address = dlsym(handle, name) else { throw loaderError() }
        return unsafeBitCast(address, to: Function.self)
    }

    private static func loaderError() -> ErasureError {
        .libraryMissing(reason: dlerror().map { String(cString: $0) } ?? "unknown loader error")
    }
}
