/// A route's path, such as `/ipfs/{root}/{path*}`. It matches bytes: file names need not be text.
///
/// `{name}` matches one component, and a final `{name*}` any number of them. `{root}` is a CID or
/// a reference to a version, which is resolved before the handler runs. The component of a second
/// placeholder is returned as the subpath.
package struct PathPattern: Equatable, Sendable {
    private enum Segment: Equatable {
        case literal([UInt8])
        case argument
        case subpath
    }

    private let segments: [Segment]
    /// The pattern as it was declared.
    let text: String
    package let hasRoot: Bool
    /// The pattern without its subpath, and with `{cid}` for `{root}`.
    let label: String

    init(_ text: String) {
        let words = text.split(separator: "/").map(String.init)
        let parsed = words.map { word -> Segment in
            if word.hasSuffix("*}") { return .subpath }
            return word.hasPrefix("{") ? .argument : .literal(Array(word.utf8))
        }
        precondition(parsed.count { $0 == .argument } <= 2, "\(text) has too many arguments")
        precondition(!parsed.dropLast().contains(.subpath), "\(text) continues after its subpath")
        self.text = text
        segments = parsed
        hasRoot = words.contains("{root}")
        label = words.filter { !$0.hasSuffix("*}") }.map { $0 == "{root}" ? "/{cid}" : "/\($0)" }
            .joined()
    }

    /// Patterns that differ only in the names of their placeholders are equal.
    package static func == (left: PathPattern, right: PathPattern) -> Bool {
        left.segments == right.segments
    }

    var hasSubpath: Bool { segments.last == .subpath }

    var firstLiteral: [UInt8]? {
        if case .literal(let bytes) = segments.first { bytes } else { nil }
    }

    /// The values of the placeholders, or `nil` if the path does not match.
    func match(_ path: [[UInt8]]) -> (argument: String, subpath: [[UInt8]])? {
        var values: [[UInt8]] = []
        var rest = path[...]
        for segment in segments {
            switch segment {
            case .literal(let bytes):
                guard rest.popFirst() == bytes else { return nil }
            case .argument:
                guard let component = rest.popFirst() else { return nil }
                values.append(component)
            case .subpath:
                if values.isEmpty { values.append([]) }
                values += rest
                rest = []
            }
        }
        guard rest.isEmpty else { return nil }
        return (String(decoding: values.first ?? [], as: UTF8.self), Array(values.dropFirst()))
    }

    /// From left to right, a literal precedes an argument, which precedes a subpath.
    func isMoreSpecific(than other: PathPattern) -> Bool {
        ranks.lexicographicallyPrecedes(other.ranks)
    }

    private var ranks: [Int] {
        segments.map { segment -> Int in
            switch segment {
            case .literal: 0
            case .argument: 1
            case .subpath: 2
            }
        }
    }
}
