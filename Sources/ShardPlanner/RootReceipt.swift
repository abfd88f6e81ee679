import Multiformats

/// What peers sign for: which shards a root has, and which of them each has on its disk.
///
/// A text, of which any changed byte is noticed by whoever has the receipt alone:
///
///     ingestd receipt 1
///     root bafybei…
///     cluster-dag bafyrei…
///     content-bytes 3500
///     log-index 71
///     peer 12D3KooW…
///     shard bafyrei… 2 3600 3900 0
///     signature ab01…
///
/// `log-index` is where the log was when it was said, or further. A shard is followed by its blocks, their bytes, the
/// bytes of its file and the peers that have it, by their places in the list. There is a signature of each peer,
/// in the same order, over all lines before the signatures.
///
/// Format 2 is used only if a shard is erasure-coded. Such a shard is followed by one line per
/// fragment, with the code, the fragment's number, its CID, its file size and its holders:
///
///     fragment 4+2 0 bafyrei… 26220000 3
///
/// Format 3 is used only if the receipt names a version. The line after `root` then has the dataset's
/// percent-encoded name and the version's number:
///
///     dataset holiday%20photos 7
///
/// Format 4 is used only if a file is on a disk other than a data directory. The peers are then followed
/// by one line per disk, with its ID and the place of the peer that signs for it. Shards and fragments
/// refer to places in that list instead, and the `dataset` line is optional:
///
///     disk 12D3KooW… 0
package struct RootReceipt: Equatable, Sendable {
    package struct Disk: Equatable, Sendable {
        /// A data directory has the ID of its peer.
        package var id: PeerID
        /// An index into `peers`.
        package var signer: Int

        package init(id: PeerID, signer: Int) {
            self.id = id
            self.signer = signer
        }
    }

    package struct Version: Equatable, Sendable {
        package var dataset: String
        package var number: Int

        package init(dataset: String, number: Int) {
            self.dataset = dataset
            self.number = number
        }

        fileprivate init?(words: [Substring]) {
            guard words.count == 2, let number = Int(words[1]), number > 0 else { return nil }
            let parts = words[0].split(separator: "%", omittingEmptySubsequences: false)
            var bytes = Array(parts[0].utf8)
            for part in parts.dropFirst() {
                guard let byte = Hexadecimal.bytes(String(part.prefix(2))) else { return nil }
                bytes += byte + Array(part.utf8.dropFirst(2))
            }
            self.init(dataset: String(decoding: bytes, as: UTF8.self), number: number)
        }

        fileprivate var line: String {
            let name = dataset.utf8.map { byte in
                (0x21...0x7e).contains(byte) && byte != UInt8(ascii: "%")
                    ? String(Unicode.Scalar(byte)) : "%" + Hexadecimal.text([byte])
            }
            return "dataset \(name.joined()) \(number)\n"
        }
    }

    package struct Fragment: Equatable, Sendable {
        package var scheme: ErasureScheme
        package var number: Int
        package var cid: CID
        package var fileByteCount: Int
        /// Indices into `disks`, or without those into `peers`, ascending.
        package var holders: [Int]

        package init(
            scheme: ErasureScheme, number: Int, cid: CID, fileByteCount: Int, holders: [Int]
        ) {
            self.scheme = scheme
            self.number = number
            self.cid = cid
            self.fileByteCount = fileByteCount
            self.holders = holders
        }

        fileprivate init?(words: [Substring]) {
            let numbers = words.dropFirst(3).compactMap { Int($0) }
            // The caller reports every malformed line with the same error.
            guard let size = numbers.first,
                let scheme = try? ErasureScheme(parsing: String(words[0])),
                let number = Int(words[1]), (0..<scheme.fragmentCount).contains(number),
                let cid = try? CID(String(words[2]))
            else { return nil }
            self.init(
                scheme: scheme, number: number, cid: cid, fileByteCount: size,
                holders: Array(numbers.dropFirst()))
        }

        fileprivate var line: String {
            let peers = holders.map { " \($0)" }.joined()
            return "fragment \(scheme) \(number) \(cid) \(fileByteCount)\(peers)\n"
        }
    }

    package struct Shard: Equatable, Sendable {
        package var cid: CID
        package var blockCount: Int
        package var payloadByteCount: Int
        package var fileByteCount: Int
        /// Indices into `disks`, or without those into `peers`, ascending.
        package var holders: [Int]
        package var fragments: [Fragment] = []

        package init(
            cid: CID, blockCount: Int, payloadByteCount: Int, fileByteCount: Int, holders: [Int]
        ) {
            self.cid = cid
            self.blockCount = blockCount
            self.payloadByteCount = payloadByteCount
            self.fileByteCount = fileByteCount
            self.holders = holders
        }

        /// The shard's strength (see `Redundancy`) on some of the holders; 0 if they cannot restore it.
        package func strength(on peers: Set<Int>) -> Int {
            let stored = fragments.filter { !peers.isDisjoint(with: $0.holders) }
            let coded = Dictionary(grouping: stored, by: \.scheme).map { scheme, fragments in
                scheme.strength(fragments: Set(fragments.map(\.number)).count)
            }
            return max(peers.intersection(holders).count, coded.max() ?? 0)
        }
    }

    package var root: CID
    /// A version that has this root.
    package var version: Version?
    package var clusterDAG: CID
    package var contentByteCount: Int
    package var logIndex: UInt64
    package var peers: [PeerID]
    /// Empty if all files are in the data directories of the peers.
    package var disks: [Disk] = []
    package var shards: [Shard]
    /// One of each peer, 64 bytes; none before they have signed.
    package var signatures: [[UInt8]] = []

    package init(
        root: CID, clusterDAG: CID, contentByteCount: Int, logIndex: UInt64, peers: [PeerID],
        shards: [Shard]
    ) {
        self.root = root
        self.clusterDAG = clusterDAG
        self.contentByteCount = contentByteCount
        self.logIndex = logIndex
        self.peers = peers
        self.shards = shards
    }

    package var isErasureCoded: Bool { shards.contains { !$0.fragments.isEmpty } }

    package var format: Int { !disks.isEmpty ? 4 : version != nil ? 3 : isErasureCoded ? 2 : 1 }

    /// The indices by which shards refer to the holders that some of the peers sign for.
    package func holders(signedBy signers: Set<Int>) -> Set<Int> {
        disks.isEmpty ? signers : Set(disks.indices.filter { signers.contains(disks[$0].signer) })
    }

    /// What is signed.
    package var statement: String {
        var text = """
            ingestd receipt \(format)
            root \(root)
            \(version?.line ?? "")cluster-dag \(clusterDAG)
            content-bytes \(contentByteCount)
            log-index \(logIndex)

            """
        for peer in peers { text += "peer \(peer)\n" }
        for disk in disks { text += "disk \(disk.id) \(disk.signer)\n" }
        for shard in shards {
            let numbers = [shard.blockCount, shard.payloadByteCount, shard.fileByteCount]
            let words = ["shard \(shard.cid)"] + (numbers + shard.holders).map(String.init)
            text += words.joined(separator: " ") + "\n"
            for fragment in shard.fragments { text += fragment.line }
        }
        return text
    }

    package var text: String {
        statement + signatures.map { "signature \(Hexadecimal.text($0))\n" }.joined()
    }

    /// Reads what `text` writes, and nothing else.
    ///
    /// - Throws: `notAReceipt`.
    package init(parsing text: String) throws(RootReceiptError) {
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false)[...]
        guard lines.popFirst()?.hasPrefix("ingestd receipt ") == true else { throw .notAReceipt }
        func take(_ name: String) -> [Substring]? {
            guard let words = lines.first?.split(separator: " "), words.first == name[...] else {
                return nil
            }
            lines.removeFirst()
            return Array(words.dropFirst())
        }
        // A CID or a peer ID that is none leaves a gap, and then the text is another one.
        func cid(_ name: String) -> CID? { take(name)?.first.flatMap { try? CID(String($0)) } }
        guard let root = cid("root") else { throw .notAReceipt }
        let version = take("dataset").flatMap(Version.init(words:))
        guard let clusterDAG = cid("cluster-dag"),
            let content = take("content-bytes")?.first.flatMap({ Int($0) }),
            let index = take("log-index")?.first.flatMap({ UInt64($0) })
        else { throw .notAReceipt }
        var (peers, shards, signatures): ([PeerID], [Shard], [[UInt8]]) = ([], [], [])
        while let words = take("peer") {
            if let peer = words.first.flatMap({ try? PeerID(String($0)) }) { peers.append(peer) }
        }
        var disks: [Disk] = []
        while let words = take("disk") {
            guard words.count == 2, let id = try? PeerID(String(words[0])),
                let signer = Int(words[1])
            else { throw .notAReceipt }
            disks.append(Disk(id: id, signer: signer))
        }
        while let words = take("shard") {
            let numbers = words.dropFirst().compactMap { Int($0) }
            guard let cid = words.first.flatMap({ try? CID(String($0)) }), numbers.count >= 3 else {
                throw .notAReceipt
            }
            shards.append(
                Shard(
                    cid: cid, blockCount: numbers[0], payloadByteCount: numbers[1],
                    fileByteCount: numbers[2], holders: Array(numbers[3...])))
            while let words = take("fragment") {
                guard let fragment = Fragment(words: words) else { throw .notAReceipt }
                shards[shards.count - 1].fragments.append(fragment)
            }
        }
        while let words = take("signature") {
            signatures.append(words.first.flatMap { Hexadecimal.bytes(String($0)) } ?? [])
        }
        self.init(
            root: root, clusterDAG: clusterDAG, contentByteCount: content, logIndex: index,
            peers: peers, shards: shards)
        self.version = version
        self.disks = disks
        self.signatures = signatures
        guard self.text == text else { throw .notAReceipt }
    }

    /// Checks that the shards are those of the cluster DAG, that each is on a peer, and that all peers have signed.
    package func check() throws(RootReceiptError) {
        guard !peers.isEmpty, Set(peers).count == peers.count, signatures.count == peers.count
        else { throw .unsigned }
        let signers = holders(signedBy: Set(peers.indices))
        // A disk that is listed twice would count twice.
        guard disks.isEmpty || Set(signers.map { disks[$0].id }).count == disks.count else {
            throw .notAReceipt
        }
        for (number, shard) in shards.enumerated() {
            let holders = shard.holders + shard.fragments.flatMap(\.holders)
            guard !holders.isEmpty, signers.isSuperset(of: holders) else {
                throw .withoutHolder(number: number)
            }
            guard shard.strength(on: signers) > 0 else { throw .tooFewFragments(number: number) }
        }
        // Too many links make no list.
        guard (try? ListNode.root(of: shards.map(\.cid))) == clusterDAG else { throw .otherShards }
        let message = Array(statement.utf8)
        for (peer, signature) in zip(peers, signatures)
        where !peer.signed(message, for: .rootReceipt, signature: signature) {
            throw .badSignature(peer)
        }
    }
}

/// Why a receipt proves nothing.
package enum RootReceiptError: Error, Equatable, CustomStringConvertible {
    case notAReceipt
    case unsigned
    case withoutHolder(number: Int)
    case tooFewFragments(number: Int)
    case otherShards
    case badSignature(PeerID)

    package var description: String {
        switch self {
        case .notAReceipt: "the receipt is malformed or has been modified"
        case .unsigned: "the receipt is not signed by every listed server"
        case .withoutHolder(let number): "the receipt lists no server for shard \(number)"
        case .tooFewFragments(let number):
            "the receipt lists too few fragments to restore shard \(number)"
        case .otherShards: "the receipt's shards do not match its cluster DAG"
        case .badSignature(let peer): "the signature of server \(peer) is invalid"
        }
    }
}
