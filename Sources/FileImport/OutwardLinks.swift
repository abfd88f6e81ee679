import Importer
import PosixIO

extension AddInput {
    /// Refuses a source that has no file, but symlinks to data outside itself. A snapshot in a
    /// Hugging Face cache is one, and so is a single symlink to a directory.
    ///
    /// It lists the source only up to its first file.
    package func refuseIfOnlyOutwardLinks() throws {
        guard !keepsOutwardLinks, !followsSymlinks, archive == nil, let link = soleOutwardLink()
        else { return }
        let problem = "the source has no files, only symlinks that lead out of it, such as \(link)"
        throw SourceError(
            "\(problem); use --dereference-symlinks to store their targets, or "
                + "--no-dereference-symlinks to store the links alone",
            firstFailure: "\(problem); set followsSymlinks or keepsOutwardSymlinks")
    }

    /// The first outward link that has a target; `nil` if there is none, or if there is a file.
    private func soleOutwardLink() -> String? {
        var found: String?
        for tree in trees {
            let listing = TreeListing(tree, of: self, since: FileClock.now) { _, _ in }
            do {
                while let entry = try listing.next() {
                    if case .file = entry.kind { return nil }
                    found = found ?? entry.outwardLocation
                }
            } catch {
                // The upload reports what cannot be read.
                return nil
            }
        }
        return found
    }
}

extension TreeListing.Entry {
    /// Set for a symlink to an existing file or directory outside its tree.
    fileprivate var outwardLocation: String? {
        guard case .symlink(let target) = kind,
            EntryWarnings.leavesTree(target, depth: path.components.count - 1),
            // A target that cannot be examined could not be stored either.
            let status = try? (parent?.directory ?? .current).loadStatus(
                name, followingLinks: true),
            status.kind != .other
        else { return nil }
        return parent?.directory.location(of: name) ?? RawPath(bytes: name).description
    }
}
