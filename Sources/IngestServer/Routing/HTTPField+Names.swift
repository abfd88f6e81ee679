import HTTPTypes

extension HTTPField.Name {
    static let requestID = HTTPField.Name("X-Request-ID")!
    /// Where the next page of a list begins, to be given as `after`.
    static let nextPage = HTTPField.Name("X-Next-After")!
    /// The number of the version that a name in the path was resolved to.
    static let datasetVersion = HTTPField.Name("X-Dataset-Version")!
    static let ipfsPath = HTTPField.Name("X-Ipfs-Path")!
    static let ipfsRoots = HTTPField.Name("X-Ipfs-Roots")!
}
