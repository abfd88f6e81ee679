import Testing

@testable import PeerRuntime
@testable import PeerTransport

struct ClusterKeyringTests {
    private let old = ClusterSecret.random()
    private let new = ClusterSecret.random()

    @Test func aRotationKeepsTheNameOfTheCluster() throws {
        var keyring = ClusterKeyring(old)
        #expect(keyring.text == old.text + "\n")
        let steps: [((inout ClusterKeyring) throws -> Void, [ClusterSecret])] = [
            ({ try $0.add(new) }, [old, new]), ({ try $0.use(new) }, [new, old]),
            ({ try $0.use(old) }, [old, new]), ({ try $0.use(new) }, [new, old]),
            ({ $0.drop() }, [new]),
        ]
        for (step, trusted) in steps {
            for _ in 1...2 { try step(&keyring) }
            #expect(keyring.trusted == trusted && keyring.fingerprint == old.fingerprint)
            #expect(ClusterKeyring(text: keyring.text.replacing("\n", with: "\r\n")) == keyring)
        }
    }

    @Test func anInheritedS3KeyLastsAsLongAsTheFirstSecret() throws {
        let standalone = ClusterSecret.random()
        var keyring = ClusterKeyring(old, inheritingS3KeyOf: standalone)
        #expect(!keyring.text.contains(standalone.text))
        let steps: [((inout ClusterKeyring) throws -> Void, [ClusterSecret])] = [
            ({ $0.drop() }, [standalone]), ({ try $0.add(new) }, [standalone, new]),
            ({ try $0.use(new) }, [new, standalone]), ({ $0.drop() }, [new]),
        ]
        for (step, sources) in steps {
            try step(&keyring)
            #expect(keyring.s3Keys == sources.map(\.s3Key))
            #expect(ClusterKeyring(text: keyring.text) == keyring)
        }
        #expect(!keyring.text.contains("s3"))
    }

    @Test func aServerWithOnlyTheFirstLineOfTheFileDoesNotJoin() throws {
        func member(_ keyring: ClusterKeyring?) -> ClusterInfo {
            var info = ClusterInfo(cluster: old.fingerprint, endpoints: [], isManaged: true)
            info.s3Keys = keyring?.s3KeyFingerprints
            return info
        }
        let whole = ClusterKeyring(old, inheritingS3KeyOf: .random())
        let firstLine = ClusterKeyring(old)
        #expect(throws: JoinError.otherS3Key) { try firstLine.checkS3Keys(against: member(whole)) }
        #expect(throws: JoinError.otherS3Key) { try whole.checkS3Keys(against: member(firstLine)) }
        try whole.checkS3Keys(against: member(whole))
        try firstLine.checkS3Keys(against: member(nil))
        var rotating = whole
        try rotating.add(new)
        try ClusterKeyring(new).checkS3Keys(against: member(rotating))
    }

    @Test func stepsInTheWrongOrderChangeNothing() throws {
        var keyring = ClusterKeyring(old)
        #expect(throws: RotationError.notAdded(new.fingerprint)) { try keyring.use(new) }
        try keyring.add(new)
        #expect(throws: RotationError.rotationInProgress(new.fingerprint)) {
            try keyring.add(.random())
        }
        keyring.drop()
        #expect(keyring == ClusterKeyring(old))
    }

    @Test(arguments: ["next", "next 00", "cluster xyz", "other NEW", "next NEW previous NEW"])
    func aMalformedFileIsRejected(rest: String) {
        #expect(
            ClusterKeyring(text: old.text + "\n" + rest.replacing("NEW", with: new.text)) == nil)
    }
}
