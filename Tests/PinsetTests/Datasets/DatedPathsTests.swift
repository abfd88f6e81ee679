import SeededRandom
import Testing

@testable import Pinset

struct DatedPathsTests {
    @Test(arguments: UInt64(1)...3)
    func noTimeFallsWhileTheSizeStaysBounded(seed: UInt64) {
        var (random, paths, floors) = (
            SeededGenerator(seed: seed), DatedPaths(), [[UInt8]: LogTime]()
        )
        for step in UInt64(1)...150 {
            let names = (0..<Int.random(in: 2...4, using: &random)).map { _ in
                String(repeating: "\(Int.random(in: 0..<6, using: &random))", count: 12)
            }
            let (path, time) = (
                Array(names.joined(separator: "/").utf8), LogTime(millisecondsSinceEpoch: step)
            )
            paths.insert(path, at: time)
            floors[path] = time
            #expect(paths.paths.joined().count <= DatedPaths.byteLimit)
        }
        #expect(
            floors.allSatisfy { path, floor in paths.time(at: path).map { $0 >= floor } == true })
        #expect(paths.time(at: Array("other".utf8)) == nil)
    }
}
