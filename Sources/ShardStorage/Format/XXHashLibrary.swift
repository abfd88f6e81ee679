import Glibc

/// The streaming functions of XXH3-128 in `xxhash.h` (0.8.0 or later), loaded at run time.
package struct XXHashLibrary: Sendable {
    package struct LoaderError: Error, CustomStringConvertible {
        private let reason = dlerror().map { String(cString: $0) } ?? "unknown loader error"

        package var description: String {
            "cannot load libxxhash (\(reason)); install the package libxxhash0"
        }
    }

    typealias Create = @convention(c) @Sendable () -> OpaquePointer?
    typealias Command = @convention(c) @Sendable (OpaquePointer) -> Int32
    typealias Update = @convention(c) @Sendable (OpaquePointer, UnsafeRawPointer?, Int) -> Int32
    /// `lldiv_t` has the layout of `XXH128_hash_t`: `quot` is the low half, and `rem` the high one.
    typealias Digest = @convention(c) @Sendable (OpaquePointer) -> lldiv_t

    #if arch(x86_64)
        /// Selects the widest vectors that the processor has.
        private static let updateName = "XXH3_128bits_update_dispatch"
    #else
        private static let updateName = "XXH3_128bits_update"
    #endif

    private static let loaded = Result { () throws(LoaderError) in try XXHashLibrary() }

    let createState: Create
    let freeState: Command
    let reset: Command
    let update: Update
    let digest: Digest

    /// A program calls this when it starts, so that a missing library is never taken for corruption.
    package static func check() throws(LoaderError) { _ = try loaded.get() }

    static var shared: XXHashLibrary {
        switch loaded {
        case .success(let library): library
        case .failure(let error): fatalError("\(error)")
        }
    }

    private init() throws(LoaderError) {
        guard let handle = dlopen("libxxhash.so.0", RTLD_NOW) else { throw LoaderError() }
        createState = try Self.function("XXH3_createState", in: handle)
        freeState = try Self.function("XXH3_freeState", in: handle)
        reset = try Self.function("XXH3_128bits_reset", in: handle)
        update = try Self.function(Self.updateName, in: handle)
        digest = try Self.function("XXH3_128bits_digest", in: handle)
    }

    private static func function<Function>(
        _ name: String, in handle: UnsafeMutableRawPointer
    ) throws(LoaderError) -> Function {
        guard let address = dlsym(handle, name) else { throw LoaderError() }
        return unsafeBitCast(address, to: Function.self)
    }
}
