import AsyncSupport
import CoreMetrics
import Logging
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardStorage

/// Reads ranges of given files, with one disk job or request per holder. It verifies nothing.
struct FileRangeReader: Sendable {
    enum Outcome: Sendable {
        case read(ByteBuffer, CachedRead?)
        /// The holder cannot read the file.
        case unreadable
        case unreachable
    }

    private static let requestedBytes = Counter(label: "ingestd_shard_read_bytes_total")

    let environment: ReadEnvironment
    let latencies: PeerLatencies

    func read(_ ranges: [FileRange], from members: [PeerID: PeerRecord]) async throws -> [Outcome] {
        let coalesced = CoalescedRanges(ranges)
        let runs = coalesced.runs
        Self.requestedBytes.increment(by: runs.reduce(0) { $0 + $1.range.count })
        let outcomes = try await read(runs: runs, from: members)
        return zip(ranges, coalesced.runNumbers).map { part, run in
            guard case .read(var bytes, let cached) = outcomes[run] else { return outcomes[run] }
            bytes.moveReaderIndex(forwardBy: part.range.lowerBound - runs[run].range.lowerBound)
            bytes.moveWriterIndex(to: bytes.readerIndex + part.range.count)
            return .read(bytes.slice(), cached)
        }
    }

    private func read(runs: [FileRange], from members: [PeerID: PeerRecord]) async throws
        -> [Outcome]
    {
        @Sendable func read(_ numbers: [Int], on peer: PeerID) async throws -> [Outcome] {
            let extents = numbers.map {
                PeerReadRequest.Extent(copy: runs[$0].file.copy, range: runs[$0].range)
            }
            if peer == environment.peer { return try await readLocally(extents, on: peer) }
            guard members[peer]?.owner == environment.peer else {
                return try await request(extents, from: members[peer])
            }
            let byteCount = extents.reduce(0) { $0 + $1.range.count }
            return try await latencies.measure(peer, on: environment.peer, byteCount: byteCount) {
                try await readLocally(extents, on: peer)
            }
        }
        let requests = Self.requests(for: runs)
        // A single request has all runs in order, and needs no child task.
        if requests.count == 1 { return try await read(requests[0].runs, on: requests[0].peer) }
        return try await withThrowingTaskGroup(of: ([Int], [Outcome]).self) { group in
            for (peer, numbers) in requests {
                group.addTask {
                    let outcomes = try await read(numbers, on: peer)
                    return (numbers, outcomes)
                }
            }
            var outcomes = [Outcome](repeating: .unreachable, count: runs.count)
            for try await (numbers, results) in group {
                for (number, result) in zip(numbers, results) { outcomes[number] = result }
            }
            return outcomes
        }
    }

    /// Reads from this daemon's data directory or one of its disks.
    func readLocally(_ extents: [PeerReadRequest.Extent], on holder: PeerID) async throws
        -> [Outcome]
    {
        let offline = [Outcome](repeating: .unreachable, count: extents.count)
        guard let storage = environment.storage(of: holder) else { return offline }
        do {
            let outcomes = try await storage.workers.runUnlessCancelled {
                extents.map { load($0, from: storage.store) }
            }
            // The errors of a disk that has failed meanwhile say nothing about its files.
            return environment.storage(of: holder) == nil ? offline : outcomes
        } catch {
            try Task.checkCancellation()
            return offline
        }
    }

    /// Makes the holder check a file. Only the holder marks it as corrupt.
    func requestInspection(of file: StoredFile, on member: PeerRecord?) async {
        if let storage = environment.storage(of: file.peer) {
            return storage.store.noteSuspicion(of: file.copy)
        }
        guard let member, member.owner != environment.peer, let network = environment.network else {
            return
        }
        environment.log.error(
            "a server sent a corrupt block",
            metadata: ["peer": "\(file.peer)", "shard": "\(file.copy.shard)"])
        // The next read or the holder's scrub finds the damage again if this request is lost.
        _ = try? await withTimeout(.seconds(2)) {
            try await network.read(
                PeerReadRequest.inspect(file.copy, disk: member.diskID).encoded, limit: 64,
                from: member)
        }
    }

    private static func requests(for runs: [FileRange]) -> [(peer: PeerID, runs: [Int])] {
        var requests: [(peer: PeerID, runs: [Int])] = []
        for (peer, numbers) in Dictionary(grouping: runs.indices, by: { runs[$0].file.peer }) {
            var allowance = -1
            for number in numbers {
                if runs[number].range.count > allowance
                    || requests.last?.runs.count == PeerReadRequest.maximumRangeCount
                {
                    requests.append((peer, []))
                    allowance = PeerReadRequest.maximumRangeByteCount
                }
                requests[requests.count - 1].runs.append(number)
                allowance -= runs[number].range.count
            }
        }
        return requests
    }

    private func load(_ extent: PeerReadRequest.Extent, from store: ShardStore) -> Outcome {
        do {
            let file: ShardFile?
            do {
                file = try store.file(of: extent.copy)
            } catch  where error is ShardFileError || (error as? PosixIO.IOError)?.isDamage == true
            {
                // A corrupt header or index leaves the rest of the file readable.
                store.noteFailure(error, reading: extent.copy)
                guard let path = store.path(of: extent.copy) else { return .unreadable }
                let descriptor = try FileDescriptor(path, for: .read)
                guard try descriptor.loadByteCount() >= extent.range.upperBound else { throw error }
                let bytes = try descriptor.readAll(
                    count: extent.range.count, at: extent.range.lowerBound)
                return .read(ByteBuffer(bytes: bytes), nil)
            }
            guard let (bytes, cached) = try file?.read(extent.range) else { return .unreadable }
            return .read(bytes, cached)
        } catch {
            store.noteFailure(error, reading: extent.copy)
            environment.log.error("cannot read a local block", metadata: ["error": "\(error)"])
            return .unreadable
        }
    }

    private func request(
        _ extents: [PeerReadRequest.Extent], from member: PeerRecord?
    ) async throws -> [Outcome] {
        let unreachable = [Outcome](repeating: .unreachable, count: extents.count)
        guard let member, let network = environment.network else { return unreachable }
        do {
            let limit = extents.reduce(0) { $0 + 1 + $1.range.count }
            var response = try await latencies.measure(
                member.peer, on: member.owner, byteCount: limit
            ) {
                try await network.read(
                    PeerReadRequest.ranges(extents, disk: member.diskID).encoded, limit: limit,
                    from: member)
            }
            guard let statuses = response.readBytes(length: extents.count) else {
                throw InvalidReadMessage()
            }
            return try zip(extents, statuses).map { extent, status in
                if status == PeerReadRequest.Status.offline.rawValue { return .unreachable }
                guard status == PeerReadRequest.Status.read.rawValue else { return .unreadable }
                guard let bytes = response.readSlice(length: extent.range.count) else {
                    throw InvalidReadMessage()
                }
                return .read(bytes, nil)
            }
        } catch {
            try Task.checkCancellation()
            environment.log.info(
                "cannot request a block from a server", metadata: ["error": "\(error)"])
            return unreachable
        }
    }
}

extension PeerRecord {
    /// `nil` for a data directory.
    fileprivate var diskID: PeerID? { isMember ? nil : peer }
}
