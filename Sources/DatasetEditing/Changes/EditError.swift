import Importer
import Multiformats

/// Why a change cannot be applied, stored or read.
package enum EditError: Error, CustomStringConvertible {
    case missingPath(EditPath)
    case typeConflict(EditPath, existing: EntryKind, needed: EntryKind)
    case invalidName([UInt8])
    case moveIntoItself(from: EditPath, to: EditPath)
    /// Two edits of one list affect the same path.
    case overlappingEdits(EditPath, EditPath)
    case attributesTooLarge(EditPath, byteCount: Int)
    /// A limit that also applies to imports.
    case limit(ImportError)
    /// A directory that no importer writes. It can only come from a CAR.
    case malformedDirectory(EditPath, reason: String)
    case unsorted(EditPath)
    case directoryInRun(EditPath)
    case corruptRun(CID)

    package var description: String {
        switch self {
        case .missingPath(let path):
            "\(readable(path.joined)) does not exist; list the dataset to check the path"
        case .typeConflict(let path, .file, _) where path.isRoot:
            "the dataset is a single file, so it has no paths to change; replace it with `add`, "
                + "or write to another dataset"
        case .typeConflict(let path, let existing, let needed):
            "\(readable(path.joined)) is a \(existing), but this change needs a \(needed) there; "
                + (path.isRoot ? "edits need a directory as the root" : "remove it first")
        case .invalidName(let name):
            "\(name.isEmpty ? "an empty name" : readable(name)) is not valid in a path; a name "
                + "cannot be empty, “.” or “..”, or contain “/” or a NUL byte"
        case .moveIntoItself(let from, let to):
            "cannot move \(readable(from.joined)) into itself, to \(readable(to.joined)); choose "
                + "a destination outside of it"
        case .overlappingEdits(let outer, let inner):
            "two edits of this request affect \(readable(inner.joined)), because one of them names "
                + "\(readable(outer.joined)); send them in separate requests"
        case .attributesTooLarge(let path, let count):
            "the attributes of \(readable(path.joined)) have \(count) bytes, the limit is "
                + "\(PathChange.attributeByteLimit); send less metadata"
        case .limit(let error): error.description
        case .malformedDirectory(let path, let reason):
            "cannot edit the directory at \(readable(path.joined)): \(reason); remove it or add "
                + "it again from files"
        case .unsorted(let path): "the change of \(readable(path.joined)) is out of order"
        case .directoryInRun(let path):
            "a draft cannot link to the directory at \(readable(path.joined)), only to its files"
        case .corruptRun(let cid): "block \(cid) is not a valid list of draft changes"
        }
    }
}
