import Testing

struct VersionPermitTests {
    @Test(arguments: [
        ("VersionPermit(", "EditService/Edits/VersionPublisher.swift"),
        (".updateClaims(", "EditService/Edits/VersionPublisher.swift"),
        (".claimRoot(", "ClusterCore/Commit/VersionPermit.swift"),
        (".claimVersion(", "ClusterCore/Commit/VersionPermit.swift"),
    ])
    func everyVersionPassesThePublisher(call: String, home: String) throws {
        let callers = try Sources.targets().filter { $0 != "Pinset" }.flatMap { target in
            try Sources.files(of: target).filter { $1.contains(call) }.map { "\(target)/\($0.0)" }
        }
        #expect(callers == [home])
    }
}
