import Foundation
import Testing

struct FolderTests {
    /// The RFCs are one numbered series with an index, so their folder has no limit.
    @Test(arguments: ["Scripts", "Sources", "Tests", "benchmarks", "docs", "packaging"])
    func noFolderHasMoreThanFortyFiles(top: String) throws {
        var folders = [Sources.repository.appendingPathComponent(top)]
        while let folder = folders.popLast() {
            let entries = try FileManager.default.contentsOfDirectory(
                at: folder, includingPropertiesForKeys: nil, options: .skipsHiddenFiles)
            let subfolders = try entries.filter {
                try $0.resourceValues(forKeys: [.isDirectoryKey]).isDirectory == true
            }
            #expect(entries.count - subfolders.count <= 40, "split \(folder.path) into subfolders")
            folders += subfolders.filter { $0.lastPathComponent != "__pycache__" }
        }
    }

    /// The compiler rules out cycles between modules. This rules them out between a module's folders.
    @Test func foldersOfAModuleHaveNoCycles() throws {
        // Pinset is one state machine: its folders are topics that all extend the same type.
        for target in try Sources.targets() where target != "Pinset" {
            let cyclic = Self.cyclicReferences(in: try Sources.files(of: target))
            #expect(cyclic.isEmpty, "\(target)")
        }
    }

    @Test func aCycleIsFoundThroughCodeButNotThroughText() {
        let files = [("A/A.swift", "struct A { let b: B }"), ("B/B.swift", "enum B { case c(C) }")]
        #expect(Self.cyclicReferences(in: files + [("C.swift", "actor C { let a: A }")]).count == 3)
        #expect(Self.cyclicReferences(in: files + [("C.swift", "actor C { \"A\" } // A")]).isEmpty)
    }

    /// One example reference for each pair of folders that is part of a cycle.
    private static func cyclicReferences(in files: [(String, String)]) -> [String] {
        let folders = files.map { $0.0.split(separator: "/").dropLast().joined(separator: "/") }
        guard Set(folders).count > 1 else { return [] }
        let scanned = files.map { TypeNames(in: $0.1) }
        var homes: [String: String] = [:]
        for (folder, names) in zip(folders, scanned) {
            for name in names.declared { homes[name] = folder }
        }
        var edges: [[String]: String] = [:]
        for (index, names) in scanned.enumerated() {
            for name in names.used.subtracting(names.local) {
                guard let home = homes[name], home != folders[index] else { continue }
                edges[[folders[index], home]] = "\(files[index].0) -> \(home)/\(name)"
            }
        }
        for _ in Set(folders) {
            let (sources, targets) = (Set(edges.keys.map { $0[0] }), Set(edges.keys.map { $0[1] }))
            edges = edges.filter { targets.contains($0.key[0]) && sources.contains($0.key[1]) }
        }
        return edges.values.sorted()
    }
}

/// The capitalized names of a source file, outside comments and string literals.
private struct TypeNames {
    private static let keywords: Set = [
        "struct", "class", "enum", "actor", "protocol", "typealias",
    ]

    var declared: Set<String> = []
    /// Nested and private types.
    var local: Set<String> = []
    var used: Set<String> = []

    init(in text: String) {
        var isInString = false
        for line in Array(text.utf8).split(separator: UInt8(ascii: "\n")) {
            var (word, words, previous) = ([UInt8](), [String](), UInt8(0))
            for byte in line + [32] {
                defer { previous = byte }
                if byte == 34, previous != 92 { isInString.toggle() }
                if isInString { continue }
                if byte == 47, previous == 47 { break }
                if (byte | 32) &- 97 < 26 || byte &- 48 < 10 || byte == 95 {
                    word.append(byte)
                } else if !word.isEmpty || byte == 46 {
                    words.append(String(decoding: word, as: UTF8.self))
                    word = byte == 46 ? [byte] : []  // A member keeps its dot and matches no type.
                }
            }
            record(words, isVisible: line.first != 32 && words.first != "private")
        }
    }

    private mutating func record(_ words: [String], isVisible: Bool) {
        used.formUnion(words)
        for (keyword, name) in zip(words, words.dropFirst()) where Self.keywords.contains(keyword) {
            if isVisible { declared.insert(name) } else { local.insert(name) }
        }
    }
}
