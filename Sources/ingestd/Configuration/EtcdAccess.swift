import EtcdClient
import Foundation
import IngestAPI
import PosixIO

/// The endpoints and credentials of an external etcd.
struct EtcdAccess: Sendable {
    /// Without credentials, so they are safe to log.
    private(set) var endpoints: [String] = []
    private(set) var login: EtcdLogin?

    init(_ values: SettingValues) throws {
        let text = values.text(.etcd)
        func invalid(_ allowed: String) -> ConfigurationError {
            .value(.etcd, given: Self.redacted(text), allowed: allowed)
        }
        login = try Self.configuredLogin(values)
        for item in text.split(separator: ",") {
            guard let url = Self.parse(TextFile.trimmed(String(item))) else {
                throw invalid(
                    "comma-separated URLs such as http://127.0.0.1:2379, with any USER:PASSWORD "
                        + "percent-encoded")
            }
            guard login == nil || url.login == nil || login == url.login else {
                throw invalid("the same credentials in every URL and in cluster.etcd-user")
            }
            endpoints.append(url.endpoint)
            login = login ?? url.login
        }
        guard login == nil || !endpoints.isEmpty else {
            throw invalid("the URLs of an external etcd, because cluster.etcd-user is set")
        }
    }

    /// Hides everything between the first scheme and the last `@`. In a malformed list, any of it
    /// may be part of a password.
    static func redacted(_ text: String) -> String {
        guard let end = text.lastIndex(of: "@") else { return text }
        let start = text[..<end].range(of: "://")?.upperBound ?? text.startIndex
        return "\(text[..<start])***\(text[end...])"
    }

    private static func parse(_ url: String) -> (endpoint: String, login: EtcdLogin?)? {
        guard let scheme = ["http://", "https://"].first(where: { url.hasPrefix($0) }) else {
            return nil
        }
        let rest = url.dropFirst(scheme.count)
        guard let separator = rest.lastIndex(of: "@") else { return (url, nil) }
        let parts = rest[..<separator].split(separator: ":", maxSplits: 1)
            .compactMap { String($0).removingPercentEncoding }
        guard parts.count == 2 else { return nil }
        let endpoint = scheme + String(rest[separator...].dropFirst())
        return (endpoint, EtcdLogin(user: parts[0], password: parts[1]))
    }

    private static func configuredLogin(_ values: SettingValues) throws -> EtcdLogin? {
        let (user, path) = (values.text(.etcdUser), values.text(.etcdPasswordFile))
        guard user.isEmpty == path.isEmpty else {
            throw ConfigurationError.halfTLS(.etcdUser, .etcdPasswordFile)
        }
        if user.isEmpty { return nil }
        let lines: [TextFile.Line]
        do {
            lines = try TextFile.lines(FileSystem.loadFile(path, byteLimit: 64 << 10))
        } catch {
            throw ConfigurationError.malformedFile(
                path: "\(Setting.etcdPasswordFile.name) \(path)", reason: "\(error)")
        }
        guard lines.count == 1 else {
            throw ConfigurationError.value(
                .etcdPasswordFile, given: path, allowed: "a file with the password on one line")
        }
        return EtcdLogin(user: user, password: lines[0].text)
    }
}
