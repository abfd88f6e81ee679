import Multiformats
import PeerRuntime
import Pinset

/// Finds out which members reach each other. It needs no quorum, and includes the members that are
/// recorded as down.
package struct ConnectionSurvey: Sendable {
    /// What is known about the connections from one member.
    package enum Report: Equatable, Sendable {
        case links([PeerLink])
        /// Releases up to 0.8.0 do not probe on request.
        case unsupported
        case unavailable(cause: String)

        package var links: [PeerLink]? {
            if case .links(let links) = self { links } else { nil }
        }
    }

    private static let probeTimeout = Duration.seconds(3)
    /// Longer than two probes that time out.
    private static let reportTimeout = Duration.seconds(10)

    package let members: [PeerRecord]
    private let localID: PeerID
    /// `nil` for a standalone daemon.
    private let client: (any PeerNetwork)?

    package init(localID: PeerID, members: [PeerRecord], client: (any PeerNetwork)?) {
        self.localID = localID
        self.members = members
        self.client = client
    }

    /// A report for every member. One that this peer cannot reach is asked through another.
    package func reports() async -> [PeerID: Report] {
        let probed = await mapOtherMembers { member, client in
            let link = await Self.link(to: member, client)
            let report =
                if let failure = link.failure {
                    Report.unavailable(cause: failure)
                } else {
                    await Self.report(of: member, from: member, client)
                }
            return (link: link, report: report)
        }
        var reports = probed.mapValues(\.report)
        let relayed = await mapOtherMembers { [reports] member, client -> Report? in
            guard probed[member.peer]?.link.failure != nil,
                let relay = members.first(where: { Self.reaches(member, reports[$0.peer]) })
            else { return nil }
            return await Self.report(of: member, from: relay, client)
        }
        reports.merge(relayed.compactMapValues(\.self)) { $1 }
        reports[localID] = .links(probed.values.map(\.link))
        return reports
    }

    /// Answers another peer's survey, with this peer's own probes or those of the member that it names.
    package func links(of subject: PeerID) async throws -> [PeerLink] {
        if subject == localID { return Array(await mapOtherMembers(Self.link).values) }
        guard let client, let member = members.first(where: { $0.peer == subject }) else {
            throw PeerError.noAddress(subject)
        }
        return try await client.links(of: subject, from: member, timeout: Self.reportTimeout)
    }

    private func mapOtherMembers<Value: Sendable>(
        _ body: @escaping @Sendable (PeerRecord, any PeerNetwork) async -> Value
    ) async -> [PeerID: Value] {
        guard let client else { return [:] }
        return await withTaskGroup(of: [PeerID: Value].self) { group in
            for member in members where member.peer != localID {
                group.addTask { [member.peer: await body(member, client)] }
            }
            var values: [PeerID: Value] = [:]
            for await value in group { values.merge(value) { $1 } }
            return values
        }
    }

    private static func reaches(_ member: PeerRecord, _ report: Report?) -> Bool {
        report?.links?.contains { $0.peer == member.peer.description && $0.failure == nil } ?? false
    }

    /// Only the second request counts, because the first may need a handshake or meet a stale connection.
    private static func link(to member: PeerRecord, _ client: any PeerNetwork) async -> PeerLink {
        _ = await LivenessMonitor.probe(member, through: client, timeout: probeTimeout)
        let start = ContinuousClock.now
        let probe = await LivenessMonitor.probe(member, through: client, timeout: probeTimeout)
        if probe != .starting, let failure = probe.failure {
            return PeerLink(to: member.peer, failure: failure)
        }
        return PeerLink(to: member.peer, microseconds: Int((.now - start) / .microseconds(1)))
    }

    private static func report(
        of member: PeerRecord, from responder: PeerRecord, _ client: any PeerNetwork
    ) async -> Report {
        let timeout = responder.peer == member.peer ? reportTimeout : reportTimeout * 2
        do {
            return .links(
                try await client.links(of: member.peer, from: responder, timeout: timeout))
        } catch PeerError.refused(_, status: 404, _) {
            return .unsupported
        } catch PeerError.refused(_, _, let message) {
            return .unavailable(cause: message)
        } catch {
            return .unavailable(cause: PeerProbe.cause(of: error))
        }
    }
}

extension LivenessMonitor {
    package func connectionSurvey() async throws -> ConnectionSurvey {
        ConnectionSurvey(localID: id, members: try await driver.read { $0.members }, client: client)
    }
}
