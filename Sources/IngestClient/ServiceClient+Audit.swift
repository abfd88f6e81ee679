import IngestAPI

extension ServiceClient {
    /// A page of the audit trail, oldest first.
    ///
    /// - Parameter id: Of the last entry that the caller has.
    package func auditPage(_ filter: [QueryItem], after id: String?) async throws
        -> AuditPageDocument
    {
        let paging = [
            QueryItem(name: "limit", value: "\(AuditParameters.maximumLimit)"),
            QueryItem(name: "after", value: id ?? ""),
        ]
        return try decoded(await call(request(.GET, "/audit", filter + paging)).bytes)
    }
}
