import IngestAPI
import IngestServer

extension DaemonConfiguration {
    /// When each served certificate expires, in seconds since 1970, by the name of its setting.
    var certificateEnds: [String: Int] {
        let served = [
            (Setting.tlsCertificate, certificate), (.gatewayCertificate, gateway?.certificate),
        ]
        return served.reduce(into: [:]) { $0[$1.0.name] = $1.1?.content.end }
    }

    func certificateWarnings(at now: WallTime) -> [String] {
        certificateEnds.sorted(by: <).compactMap { setting, end in
            CertificateExpiry(setting: setting, end: end, now: now).map {
                "\($0.message); \($0.remedy)"
            }
        }
    }
}
