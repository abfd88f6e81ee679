import NIOSSL

/// A certificate chain and the private key of its first certificate.
struct KeyedCertificate: Sendable {
    let chain: [NIOSSLCertificateSource]
    let key: NIOSSLPrivateKeySource
    /// When the first of them ends to be valid, in seconds since 1970.
    let end: Int
    /// When the last of them becomes valid.
    let start: Int

    /// - Throws: `ConfigurationError` for what cannot be read, or does not belong together.
    init(
        _ certificate: PEMFile, _ certificateContents: [UInt8], _ key: PEMFile,
        _ keyContents: [UInt8]
    ) throws {
        let certificates = try certificate.parse(
            certificateContents, NIOSSLCertificate.fromPEMBytes)
        chain = certificates.map { .certificate($0) }
        end = certificates.map { Int($0.notValidAfter) }.min() ?? 0
        start = certificates.map { Int($0.notValidBefore) }.max() ?? 0
        self.key = .privateKey(
            try key.parse(keyContents) { try NIOSSLPrivateKey(bytes: $0, format: .pem) })
        do {
            _ = try NIOSSLContext(configuration: serverConfiguration)
        } catch {
            throw ConfigurationError.value(
                key.setting, given: key.path,
                allowed: "the key of the certificate in \(certificate.path) (\(error))")
        }
    }

    fileprivate var serverConfiguration: TLSConfiguration {
        var tls = TLSConfiguration.makeServerConfiguration(certificateChain: chain, privateKey: key)
        tls.minimumTLSVersion = .tlsv12
        return tls
    }
}

extension WatchedFiles<KeyedCertificate> {
    /// TLS for a server that shows each connection what the files have by then.
    var serverConfiguration: TLSConfiguration {
        var tls = content.serverConfiguration
        tls.sslContextCallback = { _, answer in
            let shown = self.content
            var change = NIOSSLContextConfigurationOverride()
            change.certificateChain = shown.chain
            change.privateKey = shown.key
            answer.succeed(change)
        }
        return tls
    }
}
