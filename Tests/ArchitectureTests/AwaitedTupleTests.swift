import Testing

/// When it optimizes, Swift 6.3.1 can lose the elements of a tuple that precede an `await`.
struct AwaitedTupleTests {
    @Test(arguments: [
        "do { return (1, try await x(2)) } catch {}",
        "held = (cid, try await block(cid))",
        "group.addTask { (index, await load(index)) }",
        "Part(new: (cid: cid, node: try await read()))",
        "let (a, b) = (try await x(), try await y())",
        "f { ( A(b: 1), g(try await h()) ) }",
        "return (\")\", await x())",
    ])
    func anAwaitInALaterElementIsFound(source: String) {
        #expect(Self.linesWithAwaitedTuples(in: source).count == 1)
    }

    @Test(arguments: [
        "return (try await x(1, 2)) ?? (await y)",
        "let pair = (try await x(), 2)",
        "f(1, try await g())",
        "handler?(1, await g())",
        "// (1, await g())",
        "let text = \"(1, await g())\"",
        "let both = (1, awaited)",
    ])
    func otherAwaitsAreAccepted(source: String) {
        #expect(Self.linesWithAwaitedTuples(in: source).isEmpty)
    }

    @Test func noTupleAwaitsInALaterElement() throws {
        for target in try Sources.targets() {
            for (file, text) in try Sources.files(of: target) {
                let lines = Self.linesWithAwaitedTuples(in: text)
                #expect(lines.isEmpty, "\(target)/\(file): await before the tuple, lines \(lines)")
            }
        }
    }

    private struct Bracket {
        /// A parenthesis that does not start the arguments of a call.
        let isTuple: Bool
        var hasComma = false
    }

    private static func linesWithAwaitedTuples(in source: String) -> [Int] {
        let text = Array(source.utf8)
        let keyword = Array("await ".utf8)
        var open: [Bracket] = []
        var found: [Int] = []
        var position = 0
        while position < text.count {
            let previous = position > 0 ? text[position - 1] : UInt8(ascii: " ")
            switch Unicode.Scalar(text[position]) {
            case "(": open.append(Bracket(isTuple: " \n([{".utf8.contains(previous)))
            case "[", "{": open.append(Bracket(isTuple: false))
            case ")", "]", "}": _ = open.popLast()
            case "," where !open.isEmpty: open[open.count - 1].hasComma = true
            case "\"", "/": position = endOfStringOrComment(at: position, in: text)
            case "a" where text[position...].starts(with: keyword):
                if open.contains(where: { $0.isTuple && $0.hasComma }) {
                    found.append(1 + text[..<position].count { $0 == UInt8(ascii: "\n") })
                }
            default: break
            }
            position += 1
        }
        return found
    }

    /// The position of its last byte; `start` for a slash that starts no comment.
    private static func endOfStringOrComment(at start: Int, in text: [UInt8]) -> Int {
        let isRaw = start > 0 && text[start - 1] == UInt8(ascii: "#")
        let delimiters = [("//", "\n"), ("\"\"\"", "\"\"\""), ("\"", isRaw ? "\"#" : "\"")]
        guard
            let (opening, closing) = delimiters.first(where: {
                text[start...].starts(with: $0.0.utf8)
            })
        else { return start }
        let end = Array(closing.utf8)
        let hasEscapes = !isRaw && opening != "//"
        var position = start + opening.utf8.count
        while position < text.count,
            text[position] != end[0] || !text[position...].starts(with: end)
        {
            position += hasEscapes && text[position] == UInt8(ascii: "\\") ? 2 : 1
        }
        return position + end.count - 1
    }
}
