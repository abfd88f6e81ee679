import Logging
import PeerRuntime
import Pinset
import UploadService

/// Work that completes without a further request of its client.
package protocol RevocableWork: Sendable {
    typealias Test = (_ author: String?, _ owner: String?, _ name: String) async throws -> Bool

    /// - Returns: The number of jobs that were cancelled.
    func cancelJobs(where isRevoked: Test) async throws -> Int
}

/// Applies changes of tokens: registers the owners in the token file, and aborts the requests,
/// fetches and open uploads that revoked tokens have on this peer, and their uploads that wait.
struct RevocationWorker: BackgroundWorker {
    private static let interval = Duration.seconds(2)

    let monitor = WorkerMonitor(name: "revocation")
    let access: AccessControl
    let uploads: OpenUploads
    let fetches: any RevocableWork
    let maker: UploadMaker

    func run() async throws {
        while true {
            try await Task.sleep(for: Self.interval)
            try await monitor.attempt("cannot abort the work of a revoked token", log: maker.log) {
                try await runOnce()
            }
        }
    }

    func runOnce() async throws {
        try await access.closeConnectionsOfRevokedTokens()
        // An empty token file is probably an accident, and an abort cannot be undone.
        guard !access.owners.fileTokens.isEmpty else { return }
        try await cancelFetches()
        try await abortUploads()
        try await discardWaitingUploads()
        try await registerOwners()
    }

    private func registerOwners() async throws {
        for token in access.owners.fileTokens {
            // The health check reports an unreachable log, and the next round retries.
            guard try await access.registration.register(token) else { return }
        }
    }

    /// No other token takes a fetch over, because it needs no further request.
    private func cancelFetches() async throws {
        let count = try await fetches.cancelJobs { author, owner, name in
            if let author { return try await access.owners.isRevoked(token: author) }
            return try await revocation(author: nil, owner: owner, name: name) != nil
        }
        for _ in 0..<count { monitor.recordSuccess() }
    }

    private func abortUploads() async throws {
        let open = try await maker.peer.driver.read { [local = maker.peer.id] state in
            state.clientUploads { $0.coordinator == local && $0.owner != nil }
                .filter(\.isWritable)
        }
        for upload in open {
            let options = upload.options
            let cause = try await revocation(
                author: options.request?.author, owner: options.owner, name: options.name)
            guard let cause else { continue }
            do {
                try await uploads.using(upload.id) { try await $0.abort(reason: "\(cause)") }
                monitor.recordSuccess()
            } catch {
                // Closing its connection may have aborted it already.
                if try await maker.record(of: upload.id)?.isOpen == true { throw error }
            }
        }
    }

    /// Their coordinators cannot, so every peer tries.
    private func discardWaitingUploads() async throws {
        for upload in try await maker.peer.driver.read({ $0.waitingUploads }) {
            let options = upload.options
            guard let owner = options.owner, try await access.owners.knowsAllTokens(of: owner),
                let cause = try await revocation(
                    author: options.request?.author, owner: owner, name: options.name)
            else { continue }
            do {
                if try await maker.discardIfWaiting(upload.id, reason: "\(cause)") {
                    monitor.recordSuccess()
                }
            } catch let refused as CommandRefused {
                // Another peer was faster.
                guard case .uploadEnded = refused.refusal else { throw refused }
            }
        }
    }

    /// `nil` while the author or another token of the owner can continue the work.
    private func revocation(author: String?, owner: String?, name: String) async throws
        -> UploadServiceError?
    {
        do {
            _ = try await access.owners.token(author: author, owner: owner, name: name)
            return nil
        } catch UploadServiceError.tokenRevoked(let token) {
            return .tokenRevoked(owner: token)
        }
    }
}
