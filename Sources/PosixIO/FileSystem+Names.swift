extension FileSystem {
    /// The names in a directory in the order of their bytes; none if it does not exist.
    package static func loadNames(ifPresent path: String) throws(IOError) -> [String] {
        do throws(IOError) {
            return try Directory(path).loadNames().map { String(decoding: $0, as: UTF8.self) }
        } catch {
            guard error.isNotFound else { throw error }
            return []
        }
    }
}
