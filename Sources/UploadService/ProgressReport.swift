import Importer

/// How far the files of an upload have come, for the lines of its answer.
package final class ProgressReport {
    /// Kubo's: bytes of a file from one line to the next.
    private static let stride = 256 << 10

    private let report: (_ path: [UInt8], _ byteCount: Int) -> Void
    private var path: [UInt8] = []
    private var byteCount = 0
    private var reported = 0

    package init(_ report: @escaping (_ path: [UInt8], _ byteCount: Int) -> Void) {
        self.report = report
    }

    func begin(_ path: ImportPath) {
        (self.path, byteCount, reported) = (path.joined, 0, 0)
    }

    func add(_ count: Int) {
        byteCount += count
        if byteCount - reported >= Self.stride { tell() }
    }

    func end() {
        if byteCount > reported { tell() }
    }

    private func tell() {
        reported = byteCount
        report(path, byteCount)
    }
}
