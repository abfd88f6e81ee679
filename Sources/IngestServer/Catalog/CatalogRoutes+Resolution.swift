import IngestAPI
import PeerRuntime
import Pinset

/// What a reference means, and what the drafts of its dataset have beyond that.
extension CatalogRoutes {
    private static let resolutionAttemptLimit = 3

    func describe(_ reference: String, allowingPath: Bool, _ context: RootResolver.Context)
        async throws -> ResolutionDocument
    {
        var attempt = 1
        while true {
            let found = try await resolver.resolve(reference, allowingPath: allowingPath, context)
            var document = ResolutionDocument(root: found.root.description)
            document.path = found.path
            document.name = found.name
            document.owner = found.owner
            document.version = found.claim?.version?.number
            guard let dataset = found.claim?.version?.dataset else { return document }
            let (isNewest, drafts, lacksObjects) = try await driver.read { state in
                let objects = state.draft(DraftID(dataset: dataset, name: DraftID.objects))
                return (
                    state.version(.latest, of: dataset)?.id == found.claim?.id,
                    state.draftNames(of: dataset) as [String]?,
                    objects.map { !isCommitScheduled(for: $0, in: state) } ?? false
                )
            }
            let namesVersion = reference.utf8.starts(with: "\(found.name ?? "")@".utf8)
            // The version that has appeared meanwhile may be the commit of the objects.
            if !isNewest, !namesVersion, attempt < Self.resolutionAttemptLimit {
                attempt += 1
                continue
            }
            if isNewest { document.drafts = drafts }
            if lacksObjects, !namesVersion { document.incomplete = true }
            return document
        }
    }

    func isCommitScheduled(for draft: Draft, in state: PinsetState) -> Bool {
        state.isCommitScheduled(for: draft, at: .wallClock(), interval: commitInterval)
    }
}
