import Glibc
import IngestAPI
import NIOCore
import PosixIO

/// Who may use a daemon without tokens: root, the daemon's user and its group (RFC 0059).
struct LocalUsers: Sendable {
    /// For the look-ups that can block.
    let workers: WorkerPool

    private let ownUser = geteuid()
    private let ownGroup = getegid()

    /// Identifies the user of a connection at its first request.
    ///
    /// - Throws: A `Problem` for any other user, and for one that cannot be identified.
    func admit(_ context: APIContext) async throws {
        let connection = ClientConnection.current
        if connection?.isOfAdmittedUser == true { return }
        guard let user = try await user(of: context.channel) else {
            throw Problem(
                .forbidden,
                "without tokens the daemon admits only local users, and no process of this machine "
                    + "has the other end of this connection; keep it open until the response "
                    + "arrives, or set api.token-file")
        }
        guard try await isAdmitted(user) else {
            throw Problem(
                .forbidden,
                "without tokens the daemon admits only root, its own user and its group, but this "
                    + "connection belongs to the user \(user); set api.token-file, or make that "
                    + "user an admin by adding it to the daemon's group (ID \(ownGroup))")
        }
        connection?.noteAdmittedUser()
    }

    private func user(of channel: any Channel) async throws -> uid_t? {
        guard let client = channel.remoteAddress?.endpoint,
            let server = channel.localAddress?.endpoint
        else { return nil }
        let owner = SocketOwner(client: client, server: server)
        if let user = owner.query() { return user }
        return try await workers.run { try owner.search() }
    }

    private func isAdmitted(_ user: uid_t) async throws -> Bool {
        if user == 0 || user == ownUser { return true }
        return try await workers.run { try UserDatabase.loadGroups(of: user) }.contains(ownGroup)
    }
}

extension SocketAddress {
    fileprivate var endpoint: SocketOwner.Endpoint? {
        guard let ipAddress, let port else { return nil }
        return SocketOwner.Endpoint(host: ipAddress, port: port)
    }
}
