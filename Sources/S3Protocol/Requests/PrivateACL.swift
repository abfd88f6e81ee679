/// The only ACL: full control for the owner. Access follows from tokens instead.
package struct PrivateACL: Sendable {
    private let owner: String

    package init(owner: String) { self.owner = owner }

    package var document: [UInt8] {
        XMLWriter.document("AccessControlPolicy") { xml in
            xml.add(owner: owner)
            xml.group("AccessControlList") { xml in
                xml.group("Grant") { xml in
                    xml.group("Grantee", type: "CanonicalUser") {
                        $0.add("ID", owner)
                        $0.add("DisplayName", owner)
                    }
                    xml.add("Permission", "FULL_CONTROL")
                }
            }
        }
    }

    /// Checks that a `PutObjectAcl` or `PutBucketAcl` requests this ACL.
    ///
    /// `HeaderRules` has already refused every other value of `x-amz-acl`.
    package func check(_ head: RequestHead, document: [UInt8]) throws(S3Error) {
        if document.isEmpty, head["x-amz-acl"] != nil { return }
        let policy = try XMLTree(parsing: document, root: "AccessControlPolicy")
        let grants = policy.children(named: "AccessControlList").flatMap(\.children)
        let isPrivate = grants.allSatisfy {
            $0["Permission"] == "FULL_CONTROL"
                && $0.children(named: "Grantee").map { $0["ID"] } == [owner]
        }
        guard !grants.isEmpty, isPrivate,
            policy.children(named: "Owner").allSatisfy({ $0["ID"] ?? owner == owner })
        else {
            throw S3Error(
                .notImplemented,
                "only the ACL private is supported; share data with a token or a presigned link")
        }
    }
}
