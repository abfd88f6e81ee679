import Foundation
import IngestAPI
import PosixIO

/// A shared AWS configuration or credentials file, in the INI dialect of the AWS SDK for Python.
struct AWSConfigFile {
    /// A nested setting has the key `PARENT.NAME`.
    typealias Section = [String: String]

    private var sections: [String: Section] = [:]

    /// - Parameter file: The default location, below `HOME`.
    init(variable: String, or file: String, environment: [String: String]) throws {
        guard let path = environment[variable] ?? environment["HOME"].map({ $0 + file }) else {
            return
        }
        let bytes: [UInt8]
        do throws(IOError) {
            bytes = try FileSystem.loadFile(path)
        } catch {
            // A service's home directory is often absent or closed to it.
            let isHidden = environment[variable] == nil && (try? FileSystem.loadStatus(path)) == nil
            if isHidden || error.isNotFound { return }
            throw ImportFailure(.badRequest, "cannot read the daemon's AWS file: \(error)")
        }
        do {
            try read(TextFile.decode(bytes, comments: .lines(startingWith: "#;")))
        } catch {
            throw ImportFailure(.badRequest, "cannot read the daemon's AWS file \(path): \(error)")
        }
    }

    subscript(name: String) -> Section? {
        sections[name].map { $0.merging(sections["DEFAULT"] ?? [:]) { own, _ in own } }
    }

    /// The section `[KIND NAME]`, whose name may be quoted.
    func section(_ kind: String, _ name: String) -> Section? {
        sections.keys.sorted().first { title in
            let rest = title.dropFirst(kind.count).trimmingCharacters(in: .whitespaces)
            return title.hasPrefix(kind) && title.dropFirst(kind.count).first?.isWhitespace == true
                && [name, "\"\(name)\"", "'\(name)'"].contains(rest)
        }.flatMap { self[$0] }
    }

    /// Its errors do not quote a line, which may have a key.
    private mutating func read(_ text: String) throws {
        var section: String?
        var parent: (key: String, indent: Int)?
        for (index, raw) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            func failure(_ problem: String) -> ImportFailure {
                ImportFailure(.badRequest, "line \(index + 1) \(problem)")
            }
            let (line, indent) = (
                raw.trimmingCharacters(in: .whitespaces), raw.prefix(while: \.isWhitespace).count
            )
            guard let first = line.first, first != "#", first != ";" else { continue }
            let outer = parent.flatMap { indent > $0.indent ? $0.key : nil }
            if outer == nil, first == "[", let end = line.lastIndex(of: "]") {
                let title = String(line[..<end].dropFirst())
                guard sections.updateValue([:], forKey: title) == nil else {
                    throw failure("repeats a section")
                }
                (section, parent) = (title, nil)
                continue
            }
            guard let section, let split = line.firstIndex(where: { $0 == "=" || $0 == ":" }) else {
                throw failure("is not KEY = VALUE in a section")
            }
            let name = line[..<split].trimmingCharacters(in: .whitespaces).lowercased()
            let value = line[split...].dropFirst().trimmingCharacters(in: .whitespaces)
            if let outer, sections[section]?[outer]?.isEmpty == false {
                throw failure("is indented, so it continues the value of \(outer)")
            }
            let key = outer.map { "\($0).\(name)" } ?? name
            guard sections[section]?.updateValue(value, forKey: key) == nil else {
                throw failure("repeats a key")
            }
            if outer == nil { parent = (name, indent) }
        }
    }
}
