import FileImport
import Importer
import IngestAPI

extension AddInput {
    func uploadEntry(_ entry: WalkedEntry) -> UploadEntry {
        UploadEntry(kind: entry.kind, path: entry.path, metadata: metadata(entry.status))
    }

    /// Looks at what there is; nil when only the end will tell.
    ///
    /// - Parameter writer: Of the form; its length does not depend on the seed.
    func makeManifest(_ writer: MultipartWriter, report: @escaping (String) -> Void = { _ in })
        throws -> SourceManifest?
    {
        guard case .trees = source else { return nil }
        if let archive { return try TarPieceReader.makeManifest(self, archive) }
        var length = MultipartLength(writer: writer)
        var manifest = SourceManifest()
        let fingerprint = try EntryFingerprint()
        var scan = SourceScan(report: report)
        try scan.walk(self) { entry in
            let byteCount =
                switch entry.content {
                case .directory: 0
                case .file, .unopenedFile: entry.status.byteCount
                case .symlink(let target): target.count
                }
            let described = uploadEntry(entry)
            manifest.fingerprints.append(
                try fingerprint.compute(described, entry.content, entry.status))
            _ = length.add(described, contentByteCount: UInt64(byteCount))
        }
        try scan.finish()
        manifest.bodyByteCount = length.totalByteCount
        return manifest
    }

    /// The first entry that is not what it was.
    func firstChange(since old: SourceManifest, now: SourceManifest) throws -> SourceChanged? {
        if old.fingerprints == now.fingerprints { return nil }
        var left = zip(old.fingerprints, now.fingerprints).prefix { $0 == $1 }.count
        for walk in walks() {
            walk.readsFiles = false
            while let entry = try walk.next() {
                if left == 0 { return SourceChanged(at: entry.path) }
                left -= 1
            }
        }
        return SourceChanged(at: nil)
    }

}
