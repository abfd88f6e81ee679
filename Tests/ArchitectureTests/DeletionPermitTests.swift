import Testing

struct DeletionPermitTests {
    @Test func onlyTheReconcilingWorkflowIssuesPermits() throws {
        let issuers = try Sources.targets().flatMap { target in
            try Sources.files(of: target).filter { $1.contains("DeletionPermit(") }.map {
                "\(target)/\($0.0)"
            }
        }
        #expect(issuers == ["ClusterCore/Reconcile/ReconcileWorkflow+Events.swift"])
    }
}
