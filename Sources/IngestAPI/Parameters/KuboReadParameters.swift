import Multiformats

/// The query of a Kubo RPC command that reads content. As in Kubo, unknown options are ignored.
package struct KuboReadParameters: Sendable {
    /// An argument of the form `[/ipfs/]CID[/path]`.
    package struct Path: Sendable {
        package let text: String
        package let root: CID
        package let names: [[UInt8]]
    }

    package struct Invalid: CodedError {
        package let description: String
        package var errorCode: ErrorCode { .badParameter }
    }

    /// Empty only if no path is required.
    package let paths: [Path]
    private let items: [QueryItem]

    package init(_ items: [QueryItem], requiresPath: Bool = true) throws {
        self.items = items
        paths = try items.filter { $0.name == "arg" }.map { try Self.path($0.value ?? "") }
        guard !paths.isEmpty || !requiresPath else {
            throw Invalid(
                description:
                    "a CID or path is required; pass it as an argument, not on standard input")
        }
    }

    package func onlyPath() throws -> Path {
        guard paths.count == 1 else {
            throw Invalid(description: "expected 1 argument, got \(paths.count)")
        }
        return paths[0]
    }

    /// - Parameter names: The long name, then any short one.
    package func flag(_ names: String...) throws -> Bool? {
        guard let text = value(names) else { return nil }
        switch text.lowercased() {
        case "", "1", "t", "true": return true
        case "0", "f", "false": return false
        default:
            throw Invalid(
                description: "\(names[0]) must be true or false, got '\(text.prefix(40))'")
        }
    }

    package func number(_ names: String..., in range: ClosedRange<Int> = 0...Int.max) throws -> Int?
    {
        guard let text = value(names) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw Invalid(
                description:
                    "\(names[0]) must be from \(range.lowerBound) to \(range.upperBound), got '\(text.prefix(40))'"
            )
        }
        return number
    }

    /// Formats a CID as `cid-base` and `upgrade-cidv0-in-output` specify.
    package func text(of cid: CID) throws -> String {
        let name = value(["cid-base"])
        let upgrades = try flag("upgrade-cidv0-in-output") ?? (name != nil)
        let shown = upgrades ? cid.asV1 : cid
        guard let name else { return shown.description }
        guard
            let base = Multibase.allCases.first(where: {
                $0.name == name || [$0.rawValue] == Array(name.utf8)
            })
        else {
            throw Invalid(description: "unknown cid-base '\(name.prefix(40))'; use e.g. base32")
        }
        return shown.version == .v0 ? shown.description : try shown.text(base)
    }

    package func value(_ names: [String]) -> String? {
        items.last { names.contains($0.name) }.map { $0.value ?? "" }
    }

    private static func path(_ text: String) throws -> Path {
        var parts = text.utf8.split(separator: UInt8(ascii: "/")).map {
            String(decoding: $0, as: UTF8.self)
        }
        .filter { $0 != "." }[...]
        let namespace = text.hasPrefix("/") ? parts.popFirst() : "ipfs"
        guard namespace == "ipfs" || namespace == "ipld", let root = parts.popFirst(),
            !parts.contains(".."),
            !text.utf8.contains(0)
        else {
            throw Invalid(
                description:
                    "invalid path '\(text.prefix(200))'; use CID[/path] or /ipfs/CID[/path], without '..'"
            )
        }
        return Path(text: text, root: try CID(root), names: parts.map { Array($0.utf8) })
    }
}
