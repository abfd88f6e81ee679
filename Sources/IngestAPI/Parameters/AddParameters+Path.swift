import Importer

/// A request to `/add/NAME/PATH` whose path does not describe a destination.
package struct AddPathError: CodedError, Equatable {
    package let description: String

    package var errorCode: ErrorCode { .badRequest }
}

/// `/add/NAME/PATH` is an upload with a target and the defaults of `ingest-cli put`.
extension AddParameters {
    /// - Parameters:
    ///   - path: As it was sent, from `/add` to the query.
    ///   - isPut: The body is one file or archive, and not a form.
    package init(path: some Collection<UInt8>, isPut: Bool, query: [QueryItem], now: WallTime)
        throws
    {
        var location = try Self.location(in: Array(path))
        if !isPut { location.path.endsInSlash = true }
        for item in query { try Self.checkAppliesToPath(item) }
        var reader = try ParameterReader(query.filter { $0.name == "no-base" })
        let storesEverything = try reader.flag("no-base") ?? false
        let profiles = query.filter { $0.name == "profile" && $0.value != "" }
        let defaultProfile = QueryItem(name: "profile", value: ImportProfile.unixfsV1_2025.rawValue)
        var items = query.filter { $0.name != "no-base" && $0.name != "profile" }
        items += profiles.isEmpty ? [defaultProfile] : profiles
        items.append(QueryItem(name: "name", value: location.name))
        items.append(QueryItem(name: "target", value: location.path.description))
        try self.init(parsing: items, now: now)
        if storesEverything, base != nil {
            throw ParameterError.contradiction("no-base", "base", advice: "omit one of them")
        }
        // Unlike a query, a path can have names that are not UTF-8.
        target?.path = location.path
        target?.hasProfile = !profiles.isEmpty
        target?.isFile = isPut && format == .unixfs
        reusesNewestVersion = base == nil && !storesEverything
        if isPut { try checkPut(to: location.path) }
    }

    private static func location(in path: [UInt8]) throws(AddPathError) -> DatasetLocation {
        let slash = UInt8(ascii: "/")
        var segments = path.dropFirst().split(separator: slash, omittingEmptySubsequences: false)
        if path.last == slash { segments.removeLast() }
        // An unset shell variable must not select another dataset or directory.
        guard segments.count > 1, !segments.contains(where: \.isEmpty) else {
            throw AddPathError(description: "the path has an empty segment; write /add/NAME/PATH")
        }
        let names = segments.dropFirst().compactMap { PercentCoding.decode($0, plusIsSpace: false) }
        guard names.count == segments.count - 1,
            let dataset = String(validating: names[0], as: UTF8.self)
        else {
            throw AddPathError(description: "the dataset's name must be percent-encoded UTF-8")
        }
        if let name = names.dropFirst().first(where: { $0.contains(slash) }) {
            throw AddPathError(
                description: "“\(name.shown)” has an encoded slash, which only the dataset's name "
                    + "may have; separate directories with / instead of %2F")
        }
        return DatasetLocation(
            name: dataset,
            path: DatasetPath(components: Array(names.dropFirst()), endsInSlash: path.last == slash)
        )
    }

    private static func checkAppliesToPath(_ item: QueryItem) throws(ParameterError) {
        let advice: String
        switch item.name {
        case "name", "target", "wrap-with-directory":
            advice = "the path after /add names the dataset and the destination"
        case "progress", "stream-channels", "cid-base", "upgrade-cidv0-in-output":
            advice = "it applies to the lines of POST /add, and this response is one object"
        default: return
        }
        throw .unsupported(name: item.name, value: item.value ?? "", advice: advice)
    }

    private func checkPut(to path: DatasetPath) throws(AddPathError) {
        switch format {
        case .unixfs where path.isRoot || path.endsInSlash:
            throw AddPathError(
                description: "a PUT needs a file name, as in /add/NAME/db.sql; to unpack a tar "
                    + "into a directory, add format=tar")
        case .tar where !path.endsInSlash:
            throw AddPathError(
                description:
                    "format=tar unpacks into a directory, so the path must end in a slash; "
                    + "with curl, use -T - < FILE, because -T FILE appends the file's name")
        case .car:
            throw AddPathError(
                description: "a PUT does not take format=car; POST the CAR in a form")
        case .unixfs, .tar: break
        }
    }
}
