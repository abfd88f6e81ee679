import AsyncSupport
import NIOCore
import Synchronization

/// Resolves host names, and keeps their last addresses for when DNS is slow or down (RFC 0053).
///
/// An outdated address is harmless, because a peer's certificate proves which peer has responded.
package final class HostAddresses: Sendable {
    package typealias Lookup = @Sendable (_ host: String) async throws -> [SocketAddress]

    /// How long a caller waits for a fresh result if there is an earlier one.
    static let refreshTimeout = Duration.milliseconds(200)

    private typealias Waiter = OneShot<Void, CancellationError>

    private struct Entry {
        var addresses: [SocketAddress] = []
        /// Why the latest lookup has failed.
        var failure: String?
        /// The callers that wait for the lookup in progress; `nil` if there is none.
        var waiters: [Waiter]?
        /// A caller has already given up on that lookup.
        var isSlow = false

        var hasResult: Bool { !addresses.isEmpty || failure != nil }
    }

    private let lookUp: Lookup
    private let sleep: Sleep
    /// By host name. Callers and lookups run in tasks of their own.
    private let entries = Mutex<[String: Entry]>([:])

    package init(
        lookUp: @escaping Lookup = SystemResolver.addresses, sleep: @escaping Sleep = systemSleep
    ) {
        self.lookUp = lookUp
        self.sleep = sleep
    }

    /// The current addresses of a host if DNS responds promptly, and otherwise its last ones.
    ///
    /// - Parameter timeout: For the first lookup of this host, which continues after it.
    /// - Returns: At least one address, with the port 0.
    /// - Throws: `HostLookupError`.
    package func addresses(of host: String, timeout: Duration) async throws -> [SocketAddress] {
        if let literal = Self.literal(host) { return [literal] }
        try await waitForLookup(of: host, timeout: timeout)
        let entry = entries.withLock { $0[host, default: Entry()] }
        guard entry.addresses.isEmpty else { return entry.addresses }
        throw HostLookupError(host: host, cause: entry.failure)
    }

    /// Starts a lookup in the background, so that the addresses are known before DNS fails.
    package func refresh(_ host: String) {
        guard Self.literal(host) == nil else { return }
        entries.withLock { startLookup(of: host, in: &$0[host, default: Entry()]) }
    }

    private func waitForLookup(of host: String, timeout: Duration) async throws {
        let waiter = Waiter()
        let limit: Duration? = entries.withLock { entries in
            var entry = entries[host, default: Entry()]
            defer { entries[host] = entry }
            startLookup(of: host, in: &entry)
            if entry.hasResult, entry.isSlow { return nil }
            entry.waiters?.append(waiter)
            return entry.hasResult ? min(timeout, Self.refreshTimeout) : timeout
        }
        guard let limit else { return }
        let completion: Void? = try await withTimeout(limit, sleep: sleep) {
            try await waiter.value(ifCancelled: CancellationError())
        }
        guard completion == nil else { return }
        entries.withLock { entries in
            if entries[host]?.waiters?.contains(where: { $0 === waiter }) == true {
                entries[host]?.isSlow = true
            }
        }
    }

    private func startLookup(of host: String, in entry: inout Entry) {
        guard entry.waiters == nil else { return }
        entry.waiters = []
        // A lookup cannot be cancelled, and its result serves later callers too.
        Task {
            do {
                let addresses = try await lookUp(host)
                finishLookup(of: host, addresses: addresses, failure: nil)
            } catch {
                finishLookup(of: host, addresses: [], failure: "\(error)")
            }
        }
    }

    private func finishLookup(of host: String, addresses: [SocketAddress], failure: String?) {
        let waiters = entries.withLock { entries in
            let previous = entries[host, default: Entry()]
            entries[host] = Entry(
                addresses: addresses.isEmpty ? previous.addresses : addresses, failure: failure)
            return previous.waiters ?? []
        }
        for waiter in waiters { waiter.resolve(.success(())) }
    }

    private static func literal(_ host: String) -> SocketAddress? {
        // What does not parse is a name.
        try? SocketAddress(ipAddress: host, port: 0)
    }
}

/// DNS has never returned an address for a host.
package struct HostLookupError: Error, Equatable, CustomStringConvertible {
    let host: String
    /// `nil` while the first lookup is still in progress.
    let cause: String?

    package var description: String {
        cause.map { "the DNS lookup of \(host) failed: \($0)" }
            ?? "the DNS lookup of \(host) timed out"
    }
}
