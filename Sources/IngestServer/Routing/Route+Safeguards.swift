extension Route {
    /// The conditions and checksums that a route honours. `APIResponder` refuses all others before
    /// the handler runs.
    package struct Safeguards: OptionSet, Sendable {
        package let rawValue: Int

        package init(rawValue: Int) { self.rawValue = rawValue }

        static let ifMatch = Safeguards(rawValue: 1 << 0)
        static let ifNoneMatch = Safeguards(rawValue: 1 << 1)
        package static let ifVersion = Safeguards(rawValue: 1 << 2)
        /// `if-absent` and `if-unchanged-since`.
        static let ifAbsent = Safeguards(rawValue: 1 << 3)
        static let draftID = Safeguards(rawValue: 1 << 4)
        static let checksums = Safeguards(rawValue: 1 << 5)
        static let length = Safeguards(rawValue: 1 << 6)
        /// The request belongs to a resumable upload.
        static let resumption = Safeguards(rawValue: 1 << 7)
        static let offset = Safeguards(rawValue: 1 << 8)

        /// A form or an archive in one request, on any route.
        package static let tree: Safeguards = [
            .ifVersion, .ifAbsent, .draftID, .checksums, .length,
        ]
        /// A PUT of one file.
        static let file = tree.union([.ifMatch, .ifNoneMatch])
        /// `POST /uploads`.
        static let opening: Safeguards = [.ifVersion, .ifAbsent, .draftID, .length, .resumption]
        /// `PATCH /uploads/ID`.
        static let append: Safeguards = [.length, .resumption, .offset]
    }
}
