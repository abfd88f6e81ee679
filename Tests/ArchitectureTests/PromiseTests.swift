import Foundation
import Testing

struct PromiseTests {
    @Test func everyCheckOfAPromiseIsThere() throws {
        let promises = try Sources.text(of: "Tests/EndToEnd/GUARANTEES.md")
        let names = promises.matches(of: /\n- `([a-z]+(?:_[a-z]+){2,})`/).map { String($0.1) }
        #expect(names.count > 30)
        let folder = Sources.repository.appendingPathComponent("Tests/EndToEnd")
        let checks = try FileManager.default.subpathsOfDirectory(atPath: folder.path)
            .filter { $0.contains("/checks_") && $0.hasSuffix(".py") }
            .map { try Sources.text(of: "Tests/EndToEnd/\($0)") }.joined()
        for name in names {
            #expect(checks.contains("\ndef \(name)(bench):"), "no check has the name \(name)")
        }
    }
}
