import Foundation
import PosixIO
import Testing

@testable import EtcdSupervisor

struct EtcdOutputTests {
    @Test func aRunningProcessKeepsWritingToATrimmedFile() throws {
        let output = EtcdOutput(path: NSTemporaryDirectory() + "etcd-log-" + UUID().uuidString)
        let paths = [output.path, output.path + ".former"]
        // Leftover files do not affect other tests.
        defer { for path in paths { _ = try? FileSystem.removeFile(path) } }
        let file = try output.openNew()
        for line in ["first\n", "second\n", "third\n"] {
            try Array(line.utf8).withUnsafeBytes { try file.writeAll($0) }
            try output.trim(above: 7)
        }
        let texts = try paths.map { try String(contentsOfFile: $0, encoding: .utf8) }
        #expect(texts == ["third\n", "second\n"])
    }
}
