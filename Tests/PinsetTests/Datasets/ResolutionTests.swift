import Multiformats
import Testing

@testable import Pinset

struct ResolutionTests {
    private var cluster = TestCluster(version: ClusterVersion.newest)

    /// Each meaning as `NAME@VERSION:path`.
    private func meanings(
        _ reference: String, for token: TokenRecord = .reader(.alice), owner: String? = nil
    ) throws(ReferenceError) -> [String] {
        try cluster.state.resolve(reference, owner: owner, for: token, allowingPath: true)
            .map { "\($0.claim?.reference ?? "CID"):\($0.path)" }
    }

    @Test mutating func aVersionIsSelectedByNumberTagOrLatest() throws {
        for root in ["one", "two"] { cluster.add(root, as: "set") }
        cluster.run(.addTag(try cluster.claim("set@1").id, "paper"))
        #expect(try meanings("set/a/b") == ["set@2:a/b"])
        #expect(try meanings("set@latest") == ["set@2:"])
        #expect(try meanings("set@1/a") == ["set@1:a"])
        #expect(try meanings("set@paper") == ["set@1:"])
        #expect(throws: ReferenceError.unknownVersion(name: "set", .number(3))) {
            try meanings("set@3")
        }
    }

    @Test mutating func anExactNameWinsOverTheSyntaxAndACIDOverAName() throws {
        let cid = Names.cid("one").description
        for name in ["set", "set@1", cid, "photos/"] { cluster.add("two", as: name) }
        #expect(try meanings("set@1") == ["set@1@1:"])
        #expect(try meanings(cid + "/f") == ["CID:f"])
        #expect(try meanings(cid + "@latest/f") == [cid + "@1:f"])
        #expect(try meanings("photos/@latest") == ["photos/@1:"])
    }

    @Test mutating func nestedNamesAreAmbiguousUntilAVersionMarksTheEndOfTheName() throws {
        for name in ["lab", "lab/raw"] { cluster.add("r", as: name) }
        #expect(try meanings("lab/raw/f") == ["lab@1:raw/f", "lab/raw@1:f"])
        #expect(try meanings("lab@latest/raw/f") == ["lab@1:raw/f"])
        #expect(try meanings("lab/raw@latest/f") == ["lab/raw@1:f"])
    }

    @Test mutating func noOtherOwnerCanTakeOverACallersReference() throws {
        cluster.add("mine", as: "lab/photos")
        for name in ["lab", "lab/photos", "lab/photos@1"] { cluster.add("r", as: name, by: .bob) }
        for reference in ["lab/photos", "lab/photos@1"] {
            let found = try cluster.state.resolve(
                reference, for: .reader(.alice), allowingPath: true)
            #expect(found.map(\.root) == [Names.cid("mine")])
        }
        cluster.run(.unpin(Names.cid("mine")))
        #expect(throws: ReferenceError.unknownVersion(name: "lab/photos", .latest)) {
            try meanings("lab/photos")
        }
    }

    @Test mutating func noOwnerCanRedirectAThirdPartysReference() throws {
        cluster.add("real", as: "set")
        for name in ["set@1", "set@latest", "set/f"] { cluster.add("fake", as: name, by: .bob) }
        let third = TokenRecord.reader(.admin)
        for name in ["set@1", "set@latest"] {
            #expect(throws: ReferenceError.severalOwners(name: name, owners: ["alice", "bob"])) {
                try meanings(name + "/f", for: third)
            }
        }
        #expect(try meanings("set@1", for: third, owner: "alice") == ["set@1:"])
        #expect(try meanings("set/f@1", for: third) == ["set@1:f@1", "set/f@1:"])
    }

    @Test mutating func aNameOfSeveralOtherOwnersNeedsAnOwner() throws {
        for caller in [PinCaller.alice, .bob] { cluster.add("r", as: "set", by: caller) }
        #expect(throws: ReferenceError.severalOwners(name: "set", owners: ["alice", "bob"])) {
            try meanings("set", for: .reader(.admin))
        }
        #expect(try meanings("set", for: .reader(.admin), owner: "bob") == ["set@1:"])
    }

    @Test mutating func aRestrictedTokenSeesASharedRootOnlyUnderItsOwnName() throws {
        cluster.add("r", as: "public-1")
        cluster.add("r", as: "secret") { $0.metadata = ["key": "secret"] }
        let token = TokenRecord.reader(.bob, datasets: ["public-*"])
        #expect(throws: ReferenceError.unknown) { try meanings("secret", for: token) }
        let pins = cluster.state.pins(of: [.meta], seenBy: token).pins
        #expect(pins.map(\.name) == ["public-1"] && pins[0].metadata["key"] == nil)
    }

    @Test(arguments: [
        ("*", "a/b", true), ("a*c", "abbc", true), ("a*c", "abcd", false), ("a?", "aé", true),
        ("a", "ab", false), ("*a*b", "xaxaxb", true), ("a*", "", false),
    ])
    func aPatternMatchesWholeNames(pattern: String, name: String, matches: Bool) {
        #expect(NamePattern(pattern).matches(name) == matches)
    }
}
