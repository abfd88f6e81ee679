import Foundation
import ImportService
import IngestAPI
import IngestServer
import NIOSSL

extension Setting {
    static let importSources = Setting(
        name: "import.sources", defaultValue: "",
        help: """
            Comma-separated URL prefixes that imports may read on this server, e.g. s3://bucket/data/,
            https://example.org/pub/ or file:///mnt/share/. Empty: no imports.
            """)
    static let importAuthority = Setting(
        name: "import.ca-file", defaultValue: "",
        help: "PEM CA certificates for imports, in addition to the system trust store.")
    static let importWorkers = Setting(
        name: "import.workers", defaultValue: "4",
        help: """
            Concurrent import units, 1 to 64; up to double for waiting owners. Each may use 32
            requests and 30 MiB.
            """)
    static let importUnitSize = Setting(
        name: "import.unit-size", defaultValue: "10GiB",
        help: "Size that the units of a large import grow to. A crash repeats the claimed units.")
}

extension SettingValues {
    /// - Parameter directories: The daemon's own, which no import may read.
    func importSettings(protecting directories: [String]) throws -> ImportSettings {
        var settings = ImportSettings()
        let words = text(.importSources).split { $0 == "," || $0.isWhitespace }
        settings.sources = try words.enumerated().map { index, word in
            do throws(SourceURL.Invalid) {
                return try SourceURL(prefix: String(word))
            } catch {
                // The text is not repeated, because it may contain a password.
                throw ConfigurationError.value(
                    .importSources, given: "entry \(index + 1)",
                    allowed: "URL prefixes such as s3://bucket/data/ (\(error.reason))")
            }
        }
        settings.workerCount = try integer(.importWorkers, in: 1...64)
        settings.unitByteLimit = try byteCount(.importUnitSize) ?? settings.unitByteLimit
        guard (64 << 10...1 << 40).contains(settings.unitByteLimit) else {
            throw ConfigurationError.value(
                .importUnitSize, given: text(.importUnitSize), allowed: "a size from 64KiB to 1TiB")
        }
        if case let path = text(.importAuthority), !path.isEmpty {
            // The library's error says no more than the message below.
            guard let certificates = try? NIOSSLCertificate.fromPEMFile(path), !certificates.isEmpty
            else {
                throw ConfigurationError.value(
                    .importAuthority, given: path, allowed: "a readable file of PEM certificates")
            }
            settings.tls.alsoTrust(certificates)
        }
        let environment = ProcessInfo.processInfo.environment
        settings.environment = environment.filter { $0.key.hasPrefix("AWS_") || $0.key == "HOME" }
        let secrets: [Setting] = [
            .tokenFile, .tlsKey, .gatewayKey, .clusterSecret, .etcdKey, .etcdPasswordFile,
        ]
        let others = [
            environment["AWS_SHARED_CREDENTIALS_FILE"], environment["AWS_CONFIG_FILE"],
            environment["HOME"].map { $0 + "/.aws" }, "/proc",
        ]
        let paths = directories + secrets.map(text) + others.compactMap(\.self)
        settings.privatePaths = paths.filter { !$0.isEmpty }
        return settings
    }
}
