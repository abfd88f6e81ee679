import NIOSSL

extension TLSConfiguration {
    /// Trusts these certificates in addition to the system's, which a minimal system lacks.
    package mutating func alsoTrust(_ certificates: [NIOSSLCertificate]) {
        // The library fails with an empty error if it finds no certificates of the system.
        if (try? NIOSSLContext(configuration: self)) == nil {
            trustRoots = .certificates(certificates)
        } else {
            additionalTrustRoots = [.certificates(certificates)]
        }
    }
}
