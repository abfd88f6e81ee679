import ShardPlanner

/// One upload's part of a `commitUploads` command.
package struct RootCommit: Equatable, Sendable {
    package var upload: UploadID
    package var commit: UploadCommit

    package init(upload: UploadID, commit: UploadCommit) {
        self.upload = upload
        self.commit = commit
    }
}

/// Pins all roots of a CAR atomically.
extension PinsetState {
    /// The most roots that one command pins. It keeps the command well below etcd's request limit.
    package static let jointCommitLimit = 1_000

    mutating func commitUploads(_ commits: [RootCommit]) throws(Refusal) -> Outcome {
        guard (1...Self.jointCommitLimit).contains(commits.count),
            Set(commits.map(\.upload)).count == commits.count,
            Set(commits.map(\.commit.root)).count == commits.count
        else {
            throw .badArgument(
                "a command commits 1 to \(Self.jointCommitLimit) uploads with distinct roots")
        }
        guard commits.allSatisfy({ $0.commit.composition == nil && $0.commit.attributes == nil }),
            !commits.contains(where: { uploads[$0.upload]?.options.request?.commitsDraft == true })
        else { throw .badArgument("the roots of a joint commit are flat") }
        let names = commits.compactMap { uploads[$0.upload]?.options.name }.filter { !$0.isEmpty }
        if rules.hasClaims, let name = names.first, Set(names).count < names.count {
            throw .catalog(.nameTaken(name))
        }
        // Uploads that end in one command end in the order of their IDs, as after a restart.
        try commitAll(commits.sorted { $0.upload < $1.upload })
        return .done
    }
}
