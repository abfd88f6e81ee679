/// The import jobs, by ID. It applies no rules.
struct ImportTable: Sendable {
    private(set) var jobs: [String: ImportJob] = [:]
    /// The keys of the rows that have changed since they were last saved.
    private(set) var dirty: Set<String> = []

    mutating func save(_ job: ImportJob) {
        jobs[job.id] = job
        dirty.insert(job.id)
    }

    mutating func delete(_ id: String) {
        jobs[id] = nil
        dirty.insert(id)
    }

    func visit(_ rows: RowVisitor) {
        rows.visit(Array(jobs.keys), changed: dirty, RowKey.text) { jobs[$0]?.wire }
    }

    mutating func forgetChanges() { dirty = [] }
}
