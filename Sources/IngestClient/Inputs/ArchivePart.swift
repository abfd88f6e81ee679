import FileImport
import Multiformats
import PosixIO

/// One of several CAR files that hold a DAG together.
package struct ArchivePart {
    /// Without the placeholder that some tools write instead of a root.
    private let roots: [CID]

    /// Groups CAR files into uploads: those with the same first root belong together. A file
    /// without a root could belong to any of them, so it makes all files one upload.
    package static func groups(_ paths: [RawPath]) -> [[RawPath]] {
        let parts = paths.map { path -> ArchivePart? in
            if paths.count == 1 || StreamInput.isStream(path, followingLinks: true) { return nil }
            // A file that cannot be read is uploaded by itself, which reports the reason.
            return try? ArchivePart(path)
        }
        let hasRootless = parts.contains { $0?.roots.isEmpty == true }
        var groups: [[RawPath]] = []
        var positions: [CID?: Int] = [:]
        for (path, part) in zip(paths, parts) {
            let key = hasRootless ? nil : part?.roots.first?.asV1
            if part != nil, let position = positions[key] {
                groups[position].append(path)
            } else {
                if part != nil { positions[key] = groups.count }
                groups.append([path])
            }
        }
        return groups
    }

    private init(_ path: RawPath) throws {
        let file = try Directory.current.openFile(path.bytes, followingLinks: true)
        let byteCount = try file.loadStatus().byteCount
        var reader = CARReader()
        for start in stride(from: 0, to: byteCount, by: 4096) {
            let bytes = try file.readAll(count: min(4096, byteCount - start), at: start)
            let event = try bytes.withUnsafeBytes { bytes in
                var rest = bytes
                return try reader.next(from: &rest)
            }
            guard case .header(let header)? = event else { continue }
            roots = header.roots.filter { !$0.isPlaceholder }
            return
        }
        throw SourceError("\(path) is not a complete CAR file")
    }
}
