import Importer
import Unpacking

extension IgnoreRules {
    /// The next event of an archive that these rules do not exclude.
    ///
    /// - Parameter skipFile: Passes over the file that `next` has just returned.
    package func nextEvent(from next: () throws -> ArchiveEvent?, skipFile: () throws -> Void)
        throws
        -> ArchiveEvent?
    {
        while let event = try next() {
            guard !isEmpty, case .member(let member) = event else { return event }
            guard
                let depth = ignoredDepth(
                    member.path.components, isDirectory: member.kind == .directory)
            else {
                try checkTarget(of: member)
                return event
            }
            if case .file = member.kind { try skipFile() }
            // The directories above exist in the unpacked tree even if no member names them.
            guard depth > 0 else { continue }
            let parent = try ImportPath(components: Array(member.path.components[..<depth]))
            return .member(ArchiveMember(path: parent, kind: .directory))
        }
        return nil
    }

    /// The index of the first name of a path that the rules exclude.
    package func ignoredDepth(_ names: [[UInt8]], isDirectory: Bool) -> Int? {
        guard !isEmpty else { return nil }
        return names.indices.first {
            ignores(Array(names[...$0]), isDirectory: isDirectory || $0 < names.count - 1)
        }
    }

    private func checkTarget(of member: ArchiveMember) throws {
        guard case .hardLink(let target) = member.kind,
            ignoredDepth(target.components, isDirectory: false) != nil
        else { return }
        throw SourceError(
            "\(readable(member.path.joined)) is a hard link to \(readable(target.joined)), whose "
                + "content the ignore rules exclude; ignore both paths or neither")
    }
}
