import NIOSSL

extension ServiceConfiguration {
    /// - Throws: `badCertificates` when the CA file holds no valid certificate.
    func tlsConfiguration() throws(ClientError) -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        guard let caFile else { return configuration }
        // The library's error says no more than the message below.
        guard !caFile.text.isEmpty,
            let certificates = try? NIOSSLCertificate.fromPEMBytes(Array(caFile.text.utf8))
        else { throw .badCertificates(path: caFile.path, reason: "no valid certificate found") }
        configuration.trustRoots = .certificates(certificates)
        return configuration
    }
}
