/// How this program was compiled.
enum BuildKind {
    /// `nil` for an optimized build. The benchmarks and `Scripts/package` look for its first words.
    static var warning: String? {
        #if DEBUG
            "this build is not optimized and many times slower; for real use, install the package "
                + "or run Scripts/build"
        #else
            nil
        #endif
    }
}
