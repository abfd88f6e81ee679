/// The credentials of an etcd user, in the form of etcd's authentication request.
package struct EtcdLogin: Encodable, Equatable, Sendable, CustomStringConvertible {
    let name: String
    private let password: String

    package init(user: String, password: String) {
        name = user
        self.password = password
    }

    /// Omits the password.
    package var description: String { "etcd user '\(name)'" }

    /// Describes a failed login without quoting the response, in which a proxy may echo the password.
    func failure(_ error: EtcdError) -> EtcdError {
        switch error {
        case .refused(let code, _):
            .refused(
                code: code, message: "login as \(self) failed; check the user name and password")
        case .unreachable, .noAnswer, .malformed:
            .unreachable(cause: "no valid response to the login as \(self)")
        }
    }
}

extension EtcdError {
    /// The request had no token, or one that expired or predates a change of permissions.
    var requiresLogin: Bool {
        guard case .refused(let code, let message) = self else { return false }
        return code == 16 || message.hasSuffix("user name is empty")
            || message.hasSuffix("revision of auth store is old")
    }

    var isAuthenticationDisabled: Bool { cause.contains("authentication is not enabled") }
}
