import IngestAPI
import IngestServer
import NIOSSL
import PosixIO

/// Settings that name files in PEM, read at once: what cannot be used is told before anything is opened.
extension SettingValues {
    /// What a server shows; `nil` when neither file is given.
    func serverCertificate(
        _ certificate: Setting, _ key: Setting
    ) throws -> WatchedFiles<KeyedCertificate>? {
        guard let (certificate, key) = try pair(certificate, key) else { return nil }
        do {
            return try WatchedFiles("certificates", in: [certificate.path, key.path]) {
                try KeyedCertificate(certificate, $0[0], key, $0[1])
            }
        } catch let error as IOError {
            throw (error.path == key.path ? key : certificate).unreadable(error)
        }
    }

    /// TLS for a client: who vouches for the server, and what is shown to it, where they are given.
    func clientTLS(
        authority: Setting, certificate: Setting, key: Setting
    ) throws -> TLSConfiguration {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = .tlsv12
        if let file = file(authority) {
            tls.trustRoots = .certificates(
                try file.parse(file.load(), NIOSSLCertificate.fromPEMBytes))
        }
        if let (certificate, key) = try pair(certificate, key) {
            let shown = try KeyedCertificate(certificate, certificate.load(), key, key.load())
            tls.certificateChain = shown.chain
            tls.privateKey = shown.key
        }
        return tls
    }

    private func pair(_ certificate: Setting, _ key: Setting) throws -> (PEMFile, PEMFile)? {
        switch (file(certificate), file(key)) {
        case (let certificate?, let key?): return (certificate, key)
        case (nil, nil): return nil
        default: throw ConfigurationError.halfTLS(certificate, key)
        }
    }

    private func file(_ setting: Setting) -> PEMFile? {
        let path = text(setting)
        return path.isEmpty ? nil : PEMFile(setting: setting, path: path)
    }
}

struct PEMFile: Sendable {
    let setting: Setting
    let path: String

    func load() throws -> [UInt8] {
        do {
            return try FileSystem.loadFile(path)
        } catch {
            throw unreadable(error)
        }
    }

    func parse<Content>(
        _ contents: [UInt8], _ body: ([UInt8]) throws -> Content
    ) throws -> Content {
        do {
            let lines = try TextFile.lines(contents, comments: .foundByParser)
            return try body(lines.flatMap { Array(($0.text + "\n").utf8) })
        } catch {
            throw unreadable(error)
        }
    }

    func unreadable(_ error: any Error) -> ConfigurationError {
        .value(setting, given: path, allowed: "a readable PEM file (\(error))")
    }
}
