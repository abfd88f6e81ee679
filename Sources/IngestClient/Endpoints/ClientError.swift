import IngestAPI

/// Why a call did not give what it was made for.
package enum ClientError: Error, Equatable, CustomStringConvertible {
    case badAddress(String, reason: String)
    case badCertificates(path: String, reason: String)
    /// `HTTPS_PROXY` is invalid. Its value is not kept, because it may contain a password.
    case badProxy
    /// A forward proxy rejected the credentials.
    case proxyAuthentication(address: String)
    /// An `http://` address leads to a TLS port.
    case requiresTLS(address: String)
    /// An `http://` address is not loopback, so others could read the token. Nothing was sent.
    case exposesToken(address: String)
    /// A reverse proxy responded with 413.
    case bodyTooLarge(address: String)
    /// No connection came about.
    case unreachable(address: String, reason: String)
    /// The other side could not prove who it is, or wants to know who we are.
    case insecure(address: String, reason: String)
    /// The server's certificate is wrong, whatever CA the client trusts.
    case badServerCertificate(address: String, reason: String, remedy: String)
    /// The connection ended, or nothing came for too long, before the answer was complete.
    case connectionLost(address: String, reason: String)
    /// The response to a change was lost, and the request is not safe to repeat on another peer.
    case outcomeUnknown(address: String, reason: String)
    /// The upload exists, but the peer cannot report its offset, usually because the coordinator is down.
    case uploadUnavailable(address: String, status: UInt)
    /// The service said no, and why.
    case refused(ErrorDocument)
    /// Whoever answered does not speak this API.
    case notUnderstood(address: String, what: String)

    /// What happened, without what to do.
    package var cause: String {
        switch self {
        case .unreachable(let address, let reason): "cannot connect to \(address): \(reason)"
        case .connectionLost(let address, let reason), .outcomeUnknown(let address, let reason):
            "the connection to \(address) was lost: \(reason)"
        case .uploadUnavailable(let address, let status):
            "the upload is unavailable at \(address) (status \(status))"
        case .refused(let document): document.message
        case .badAddress, .badCertificates, .badProxy, .proxyAuthentication, .requiresTLS,
            .exposesToken, .bodyTooLarge, .insecure, .badServerCertificate, .notUnderstood:
            description
        }
    }

    /// The service's code for a rejected request, if this version knows it.
    package var errorCode: ErrorCode? {
        guard case .refused(let document) = self else { return nil }
        return ErrorCode.allCases.first { $0.type == document.type }
    }

    /// Whether an upload cannot go on after this.
    package var endsUpload: Bool {
        guard case .refused(let document) = self, !isPassing else { return false }
        // The cluster may become one that takes it.
        let isOfCluster = [ErrorCode.tooFewPeers, .conflict, .uncommittedObjects].contains {
            $0.type == document.type
        }
        return !isOfCluster && [400, 404, 409, 410, 413].contains(document.status)
    }

    /// Whether the same may work when it is tried again.
    package var isPassing: Bool {
        switch self {
        case .unreachable, .connectionLost, .outcomeUnknown, .uploadUnavailable: true
        case .refused(let document):
            [
                ErrorCode.unavailable, .shuttingDown, .tooManyUploads, .internalError, .bodyCut,
                .offsetMismatch, .tooManyRequests, .shardUnreadable,
            ].contains { $0.type == document.type }
        case .badAddress, .badCertificates, .badProxy, .proxyAuthentication, .requiresTLS,
            .exposesToken, .bodyTooLarge, .insecure, .badServerCertificate, .notUnderstood:
            false
        }
    }

    /// Whether the service itself is away for now.
    package var isOfService: Bool {
        switch self {
        case .unreachable, .connectionLost, .outcomeUnknown, .uploadUnavailable: true
        case .refused(let document):
            [ErrorCode.shuttingDown, .tooManyRequests].contains {
                $0.type == document.type
            }
        case .badAddress, .badCertificates, .badProxy, .proxyAuthentication, .requiresTLS,
            .exposesToken, .bodyTooLarge, .insecure, .badServerCertificate, .notUnderstood:
            false
        }
    }

    /// Whether another peer of the cluster might not have failed.
    var isOfPeer: Bool {
        if case .connectionLost = self { return true }
        return isBeforeSending || [.unavailable, .shuttingDown].contains(errorCode)
    }

    /// Whether no part of the request has left the client.
    var isBeforeSending: Bool {
        switch self {
        case .unreachable, .insecure, .badServerCertificate: true
        default: false
        }
    }

    /// What happened, and after a semicolon what to do.
    package var description: String {
        switch self {
        case .badAddress(let address, let reason):
            "invalid service address '\(Redaction.redact(address))': \(reason); expected a URL such as http://127.0.0.1:9094"
        case .badCertificates(let path, let reason):
            "cannot load CA file \(path): \(reason); expected certificates in PEM format"
        case .unreachable(let address, let reason):
            "cannot connect to \(address): \(reason); start ingestd there, or set the address with "
                + "--api or INGEST_API"
        case .badProxy:
            "invalid HTTPS_PROXY; expected http://[USER:PASSWORD@]HOST[:PORT], or list the service in NO_PROXY"
        case .proxyAuthentication(let address):
            "cannot connect to \(address): proxy authentication failed; set HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT"
        case .requiresTLS(let address):
            "\(address) is a TLS port; use https\(address.dropFirst(4)) in --api or INGEST_API"
        case .exposesToken(let address):
            "the token would go unencrypted to \(address); use https://, or on a network that you "
                + "trust allow this with --insecure-http (IngestService.allowsInsecureHTTP)"
        case .bodyTooLarge(let address):
            "a proxy at \(address) rejected the request as too large (413); raise its body size limit "
                + "(client_max_body_size in nginx), or upload without --resume never"
        case .insecure(let address, let reason):
            "TLS connection to \(address) failed: \(reason); set the trusted certificates with "
                + "--ca-file or INGEST_CA_FILE"
        case .connectionLost(let address, let reason):
            "the connection to \(address) was lost: \(reason); try again"
        case .badServerCertificate(let address, let reason, let remedy):
            "TLS connection to \(address) failed: the server certificate \(reason); \(remedy)"
        case .uploadUnavailable:
            "\(cause); its coordinator may be down, so check ingest-cli health and try again"
        case .outcomeUnknown:
            "\(cause); the outcome is unknown, so check whether the change was made before you "
                + "repeat it"
        case .refused(let document)
        where document.type == ErrorCode.internalError.type && document.requestID != nil:
            "\(document.message); search the service log for request \(document.requestID ?? "")"
        case .refused(let document) where document.type == ErrorCode.unauthorized.type:
            "\(document.message); set the token file with --token-file or INGEST_TOKEN_FILE"
        case .refused(let document):
            document.remedy.map { "\(document.message); \($0)" } ?? document.message
        case .notUnderstood(let address, let what):
            "unexpected response from \(address): \(what); check that --api is the URL of ingestd, "
                + "including any path prefix"
        }
    }
}
