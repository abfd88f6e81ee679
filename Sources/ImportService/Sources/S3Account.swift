import Foundation
import IngestAPI
import S3Protocol

/// The endpoint and keys from the standard AWS variables and shared files.
struct S3Account: Sendable {
    /// `nil` for AWS.
    private(set) var endpoint: SourceURL?
    let region: String
    /// `nil` for anonymous requests.
    let keys: KeyPair?
    let sessionToken: String?

    /// Settings with which the AWS tools get keys in a way that the daemon does not. The first ones
    /// take precedence over the keys in a file.
    private static let roleSettings = [
        "role_arn", "web_identity_token_file", "sso_session", "sso_start_url", "login_session",
    ]
    private static let containerVariables = [
        "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    ]

    /// Reads the files as the AWS SDK for Python does, and refuses what it cannot follow.
    init(environment given: [String: String]) throws {
        let environment = given.filter { !$0.value.isEmpty }
        let chosen = environment["AWS_DEFAULT_PROFILE"] ?? environment["AWS_PROFILE"]
        let name = chosen ?? "default"
        let config = try AWSConfigFile(
            variable: "AWS_CONFIG_FILE", or: "/.aws/config", environment: environment)
        let stored = try AWSConfigFile(
            variable: "AWS_SHARED_CREDENTIALS_FILE", or: "/.aws/credentials",
            environment: environment)[name]
        let configured = config.section("profile", name) ?? (name == "default" ? config[name] : nil)
        guard chosen == nil || stored != nil || configured != nil else {
            throw Self.failure("the daemon's AWS profile \(name) is in neither of its AWS files")
        }
        let profile = (stored ?? [:]).merging(configured ?? [:]) { first, _ in first }
            .filter { !$0.value.isEmpty }
        (keys, sessionToken) = try Self.keys(environment, stored: stored ?? [:], profile: profile)
        region =
            environment["AWS_REGION"] ?? environment["AWS_DEFAULT_REGION"] ?? profile["region"]
            ?? "us-east-1"
        guard Self.isRegion(region) else {
            throw Self.failure(
                "the daemon's AWS region is malformed; a comment needs a line of its own")
        }
        let services = try profile["services"].map { name in
            guard let section = config.section("services", name) else {
                throw Self.failure(
                    "the daemon's AWS configuration has no section [services \(name)]")
            }
            return section
        }
        let variable = environment["AWS_ENDPOINT_URL_S3"] ?? environment["AWS_ENDPOINT_URL"]
        guard let text = variable ?? services?["s3.endpoint_url"] ?? profile["endpoint_url"] else {
            guard profile["s3.endpoint_url"] == nil else {
                throw Self.failure(
                    "the daemon's AWS profile has endpoint_url below s3, which only a plugin reads; "
                        + "move it to the profile itself")
            }
            return
        }
        let ignored = "ignore_configured_endpoint_urls"
        guard
            (environment["AWS_" + ignored.uppercased()] ?? profile[ignored])?.lowercased() != "true"
        else { throw Self.failure("the daemon has both an S3 endpoint and \(ignored); remove one") }
        // The message below replaces the parser's, which is about sources.
        endpoint = try? SourceURL(prefix: text)
        guard endpoint?.isWeb == true, endpoint?.components.isEmpty == true else {
            throw ImportFailure(
                .badRequest,
                "the daemon's S3 endpoint must be a URL without a path, such as https://host:9000")
        }
    }

    /// The server of a bucket, and the path of the bucket on it.
    func address(of bucket: String, in region: String) throws -> (server: SourceURL, path: String) {
        if let endpoint { return (endpoint, "/" + bucket) }
        let host = "s3.\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
        // The wildcard certificate does not cover a name with dots.
        let isHostName = bucket.allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
        return isHostName
            ? (try SourceURL("https://\(bucket).\(host)"), "")
            : (try SourceURL("https://\(host)"), "/" + bucket)
    }

    static func isRegion(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }

    private static func keys(
        _ environment: [String: String], stored: AWSConfigFile.Section,
        profile: AWSConfigFile.Section
    ) throws -> (KeyPair?, String?) {
        let (id, secret, token) = (
            "aws_access_key_id", "aws_secret_access_key", "aws_session_token"
        )
        var values = stored[id]?.isEmpty == false ? stored : profile
        var unsupported = roleSettings.filter { profile[$0] != nil }
        unsupported += ["AWS_WEB_IDENTITY_TOKEN_FILE"].filter { environment[$0] != nil }
        if stored[id] == nil { unsupported += ["credential_process"].filter { profile[$0] != nil } }
        if values[id] == nil { unsupported += containerVariables.filter { environment[$0] != nil } }
        if environment[id.uppercased()] != nil {
            values = Dictionary(environment.map { ($0.lowercased(), $1) }) { first, _ in first }
        } else if let name = unsupported.first {
            throw failure(
                "the daemon cannot get AWS keys through \(name); remove that setting, and write the "
                    + "keys to its credentials file, which is read again when they expire")
        }
        guard let accessKey = values[id] else { return (nil, nil) }
        guard let key = values[secret], !key.isEmpty else {
            throw failure("the daemon has an AWS access key without \(secret)")
        }
        let session = values["aws_security_token"] ?? values[token]
        return (
            KeyPair(accessKey: accessKey, secret: key), session?.isEmpty == false ? session : nil
        )
    }

    private static func failure(_ text: String) -> ImportFailure {
        ImportFailure(.badRequest, text)
    }
}
