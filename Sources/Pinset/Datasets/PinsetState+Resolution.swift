import Multiformats

/// What a reference means: a root, and a path below it.
package struct Resolution: Equatable, Sendable {
    package var root: CID
    /// The dataset's name; `nil` if the reference is a CID.
    package var name: String?
    package var owner: String?
    /// `nil` for a CID, and before cluster version 3.
    package var claim: Claim?
    /// Without a leading slash; empty for the root itself.
    package var path = ""
    /// The reference is a dataset's name without a version.
    package var isLive = false
}

/// Why a reference means no root.
package enum ReferenceError: Error, Equatable, Sendable {
    /// No dataset that the caller may see has this name.
    case unknown
    /// The dataset exists, but has no such version. The selector is `latest` if it has none at all.
    case unknownVersion(name: String, VersionSelector)
    /// Owner IDs or `PinsetState.noOwner`, ascending. None of them is the caller.
    case severalOwners(name: String, owners: [String])
}

/// The one place that turns `CID`, `NAME`, `NAME@7`, `NAME@TAG` and `NAME@latest`, each with an
/// optional `/path`, into a root (RFC 0024).
extension PinsetState {
    private struct Reading {
        var name: String
        /// `nil` for a bare name.
        var selector: VersionSelector?
        var path: String
        var owners: [String?]
    }

    /// Resolves a reference for a caller. It does not check whether the caller may read a CID.
    ///
    /// - Parameters:
    ///   - owner: Restricts names to this owner, given as for `ownerIDs(matching:)`.
    ///   - token: `nil` without access control.
    /// - Returns: One meaning, or several if more than one prefix of a path is a dataset's name.
    ///   Those are ordered by the length of the name, and the caller must not pick one by position.
    package func resolve(
        _ reference: String, owner: String? = nil, for token: TokenRecord?,
        allowingPath: Bool = false, in scope: VersionScope = .pinned
    ) throws(ReferenceError) -> [Resolution] {
        let splits = Self.splits(of: reference, allowingPath: allowingPath)
        // Text that is no CID is a name.
        if let first = splits.first, let cid = try? CID(first.head) {
            return [Resolution(root: cid, path: first.pathText)]
        }
        var readings = splits.compactMap { reading($0, owner: owner, for: token, in: scope) }
        let caller = token?.owner
        if readings.contains(where: { $0.owners.contains(caller) }) {
            readings.removeAll { !$0.owners.contains(caller) }
            for index in readings.indices { readings[index].owners = [caller] }
        }
        // A version marks the end of a name, but must not hide another owner's dataset.
        let versioned = Set(readings.filter { $0.selector != nil }.flatMap(\.owners))
        readings.removeAll { $0.selector == nil && versioned.isSuperset(of: $0.owners) }
        var (found, failure) = ([Resolution](), ReferenceError.unknown)
        for reading in readings {
            do {
                found.append(try resolve(reading, in: scope))
            } catch {
                if case .severalOwners = error { throw error }
                failure = error
            }
        }
        if found.isEmpty { throw failure }
        return found
    }

    /// The dataset with exactly this name that a caller means, even if it has no version.
    package func resolveDataset(
        _ name: String, owner: String? = nil, for token: TokenRecord?
    ) throws(ReferenceError) -> Dataset {
        let selected = owner.map(ownerIDs)
        let all = datasets(named: name).filter {
            selected?.contains($0.owner ?? Self.noOwner) != false
                && token?.maySee(name: name, owner: $0.owner) != false
        }
        if let own = all.first(where: { $0.owner == token?.owner }) { return own }
        let stored = all.filter { !catalog.isEmpty($0.id) }
        let candidates = stored.isEmpty ? all : stored
        guard candidates.count <= 1 else {
            throw .severalOwners(name: name, owners: Self.sortedIDs(candidates.map(\.owner)))
        }
        guard let dataset = candidates.first else { throw .unknown }
        return dataset
    }

    private func resolve(
        _ reading: Reading, in scope: VersionScope
    ) throws(ReferenceError) -> Resolution {
        let (name, selector) = (reading.name, reading.selector ?? .latest)
        guard reading.owners.count == 1, let owner = reading.owners.first else {
            throw .severalOwners(name: name, owners: Self.sortedIDs(reading.owners))
        }
        guard let dataset = dataset(named: name, owner: owner),
            let claim = version(selector, of: dataset.id, in: scope)
        else { throw .unknownVersion(name: name, selector) }
        return Resolution(
            root: claim.root, name: name, owner: owner, claim: claim, path: reading.path,
            isLive: reading.selector == nil)
    }

    /// An exact name wins over the same owner's `NAME@VERSION`, unless that version is locked. It
    /// competes with another owner's.
    private func reading(
        _ split: Split, owner: String?, for token: TokenRecord?,
        in scope: VersionScope
    ) -> Reading? {
        func make(_ name: String, _ selector: VersionSelector?) -> Reading? {
            let selected = owner.map(ownerIDs)
            let owners = owners(ofName: name, for: token, in: scope).filter {
                selected?.contains($0 ?? Self.noOwner) != false
                    && token?.maySee(name: name, owner: $0) != false
            }
            return owners.isEmpty
                ? nil
                : Reading(name: name, selector: selector, path: split.pathText, owners: owners)
        }
        var readings = [make(split.head, nil)]
        let bytes = split.head.utf8
        if let at = bytes.lastIndex(of: UInt8(ascii: "@")),
            let selector = VersionSelector(
                String(decoding: bytes[at...].dropFirst(), as: UTF8.self))
        {
            let name = String(decoding: bytes[..<at], as: UTF8.self)
            readings[0]?.owners.removeAll { owner in
                token?.maySee(name: name, owner: owner) != false
                    && dataset(named: name, owner: owner)
                        .flatMap { version(selector, of: $0.id) }?.lockedUntil != nil
            }
            readings.append(make(name, selector))
        }
        let found = readings.compactMap(\.self).filter { !$0.owners.isEmpty }
        if let own = found.first(where: { $0.owners.contains(token?.owner) }) { return own }
        guard var exact = found.first, let versioned = found.dropFirst().first else {
            return found.first
        }
        let competitors = versioned.owners.filter { owner in
            var candidate = versioned
            candidate.owners = [owner]
            // An owner without that version does not compete.
            return !exact.owners.contains(owner) && (try? resolve(candidate, in: scope)) != nil
        }
        exact.owners += competitors
        return exact
    }

    /// The caller's dataset counts even without a version, so that its name does not fall to another owner.
    private func owners(
        ofName name: String, for token: TokenRecord?, in scope: VersionScope
    ) -> [String?] {
        datasets(named: name).filter {
            let count = versionCount(of: $0.id)
            return count.live > 0 || count.removed > 0 && scope != .pinned
                || $0.owner == token?.owner
        }.map(\.owner)
    }

    private struct Split {
        let head: String
        /// Is copied only for the few heads that name something.
        let path: ArraySlice<UInt8>

        var pathText: String { String(decoding: path, as: UTF8.self) }
    }

    /// The ways to split a reference at a slash, shortest head first.
    private static func splits(
        of reference: String, allowingPath: Bool
    ) -> [Split] {
        guard allowingPath else { return [Split(head: reference, path: [])] }
        let bytes = Array(reference.utf8)
        // Only a CID can be longer than a name with a tag.
        let limit = nameByteLimit + 1 + VersionTag.byteLimit
        let ends = bytes.indices.filter { bytes[$0] == UInt8(ascii: "/") } + [bytes.count]
        return ends.filter { $0 <= limit || $0 == ends[0] }.map { end in
            Split(
                head: String(decoding: bytes[..<end], as: UTF8.self),
                path: bytes[end...].dropFirst())
        }
    }

    private static func sortedIDs(_ owners: [String?]) -> [String] {
        owners.map { $0 ?? noOwner }.sorted()
    }
}
