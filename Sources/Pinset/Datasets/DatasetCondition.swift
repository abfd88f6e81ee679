/// What the sender of a command has seen of a dataset.
package struct DatasetCondition: Equatable, Sendable {
    package let dataset: DatasetID
    /// The number of the newest version that is not removed, or 0 for none.
    package let newestVersion: Int?
    /// The highest number that a version has had.
    package let lastNumber: Int?

    package init(_ dataset: DatasetID, newestVersion: Int? = nil, lastNumber: Int? = nil) {
        self.dataset = dataset
        self.newestVersion = newestVersion
        self.lastNumber = lastNumber
    }
}

extension PinsetState {
    package func check(_ condition: DatasetCondition) throws(Refusal) {
        guard let dataset = dataset(condition.dataset) else { throw .catalog(.claimChanged) }
        let newest = version(.latest, of: dataset.id)?.version?.number ?? 0
        let pairs = [(condition.newestVersion, newest), (condition.lastNumber, dataset.lastNumber)]
        for case (let expected?, let found) in pairs where expected != found {
            throw .catalog(
                .versionConflict(dataset: dataset.name, expected: expected, newest: newest))
        }
    }
}
