import FileImport
import IngestAPI
import PosixIO
import ShardPlanner

/// Uploads whose leaves are sent in several streams while the source is read (RFC 0043).
extension SourceUpload {
    /// The most scratch space that a plan takes for each block.
    private static let scratchByteCountPerBlock = 200

    /// Measures a source without a base, unless it is small or the service has no streams.
    ///
    /// - Throws: If any entry is unreadable, after reporting all of them.
    func measureIfStreamed() async throws -> SourceSize? {
        guard context.isResumable else { return nil }
        // The complete walk that follows in either case reports the errors.
        var probe = SourceScan { _ in }
        let start = try await probe.measure(input, upTo: context.streamedByteCount)
        guard context.mayUseStreams(for: input, newByteCount: start.totalByteCount),
            try await context.supportsStreams()
        else { return nil }
        var scan = SourceScan(report: context.notify)
        let size = try await scan.measure(input)
        try scan.finish()
        return size
    }

    /// Gives a displayed meter its total, without delaying the upload. The caller cancels the task.
    func measure(for meter: ProgressMeter) -> Task<Void, any Error>? {
        guard context.progress.isShown else { return nil }
        return Task { [input] in
            // The upload reports what cannot be read.
            var scan = SourceScan { _ in }
            meter.totalByteCount = try await scan.measure(input).contentByteCount
        }
    }

    /// Plans the upload and stores its new leaves, if there are many.
    ///
    /// - Returns: The upload of the remaining blocks, which continues the group of the streams.
    mutating func streamLeaves(missingFrom base: BaseBlocks, cache: HashCache?, size: SourceSize?)
        async throws -> SourceUpload
    {
        guard context.isResumable else { return partial(try await makePlan(base, cache: cache)) }
        let upload = sendingBlocks
        let blockCount = try size?.blockCount(with: parameters.importOptions().chunker)
        if let blockCount { warnIfScratchIsShort(blockCount: blockCount) }
        let group = StreamGroup(
            context, upload.parameters,
            stored: predecessor?.blocks ?? .none(scratch: context.workshop.scratch),
            expectedByteCount: size?.totalByteCount
        ) { try await upload.openLeader(byteCount: size?.totalByteCount, blockCount: blockCount) }
        let plan: VersionPlan
        do {
            defer { history.streamedByteCount += Int(clamping: group.sentByteCount) }
            plan = try await self.plan(base, cache: cache, with: group, size: size)
        } catch {
            await group.stop()
            history.failedStreamCount = group.streamCount
            throw error
        }
        var rest = partial(plan)
        if let leader = group.leader {
            let status = try await context.retrying { [client] in try await client.upload(leader) }
            rest.predecessor = Predecessor(
                upload: leader, shardCount: status.shardsSealed, blocks: group.stored)
        }
        return rest
    }

    private func warnIfScratchIsShort(blockCount: Int) {
        let directory = context.workshop.scratch.directory
        let needed = min(blockCount, 1 << 50) * Self.scratchByteCountPerBlock
        // An unusable directory is reported when a file is needed there, which it may never be.
        guard let free = try? FileSystem.loadSpace(directory).freeByteCount, needed > free else {
            return
        }
        context.notify(
            "warning: this upload needs about \(ByteCountText.text(needed)) of temporary files in "
                + "\(directory), which has \(ByteCountText.text(free)) free; set TMPDIR to a larger "
                + "local disk, or use larger blocks (--chunker size-1048576)")
    }

    /// A file that changes while it is read costs another walk, which reads it from a copy. The
    /// streams stay open, and the journal saves reading the files before it.
    private mutating func plan(
        _ base: BaseBlocks, cache: HashCache?, with group: StreamGroup, size: SourceSize?
    ) async throws -> VersionPlan {
        while true {
            do {
                return try await makePlan(
                    base, cache: cache, streams: group, contentByteCount: size?.contentByteCount)
            } catch let change as FileChanged where group.leader != nil {
                guard live.noteChange(change) else { throw change }
                context.notify("reading \(change.path) again, because it changed")
                input.live = live
                history.mayHaveUnusedShards = true
                report.beginWalk(isChanged: true)
            }
        }
    }

    /// Opens the upload that the streams join, unless the predecessor can be that upload.
    ///
    /// - Parameters:
    ///   - byteCount: What the service checks its free space against.
    ///   - blockCount: What it checks its scratch space against.
    private func openLeader(byteCount: Int?, blockCount: Int?) async throws -> String {
        try current.lockState()
        let leader: String
        if let predecessor, predecessor.isJoinable, predecessor.passesOnTerms {
            leader = predecessor.upload
        } else {
            var retries = context.retries
            leader = try await open(
                .car, byteCount: byteCount.map { UInt64($0) }, blockCount: blockCount,
                key: "\(UInt64.random(in: 0...UInt64.max))-\(UInt64.random(in: 0...UInt64.max))",
                &retries)
        }
        current.adopt(leader, hasOtherWriters: true)
        try current.save(.group(leader: leader))
        return leader
    }
}
