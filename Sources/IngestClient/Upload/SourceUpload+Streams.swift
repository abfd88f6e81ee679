import FileImport
import IngestAPI
import PosixIO

/// Uploads whose leaves are sent in several streams while the source is read (RFC 0043).
extension SourceUpload {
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

    /// Continues the group of an earlier process, unless it has ended.
    mutating func resumeGroup(_ leader: String) async throws {
        try await findPredecessor(leader, isRerun: true)
        guard predecessor == nil else { return }
        context.notify("starting over because upload \(leader) no longer exists")
        try lockedState?.clear()
    }

    /// Plans the upload and stores its new leaves, if there are many. Their group then becomes the
    /// predecessor.
    mutating func planWhileStreaming(_ base: BaseBlocks, cache: HashCache?, size: SourceSize?)
        async throws -> VersionPlan
    {
        let (upload, stored) = (sendingBlocks, predecessor?.blocks)
        var memory = lockedState
        let group = StreamGroup(
            context, upload.parameters, stored: stored ?? .none(scratch: context.workshop.scratch),
            expectedByteCount: size?.totalByteCount
        ) {
            memory = try memory ?? upload.remember()
            return try await upload.openLeader(byteCount: size?.totalByteCount, &memory)
        }
        do {
            let plan = try await plan(base, cache: cache, with: group, size: size)
            if let leader = group.leader {
                let shardCount = try await context.retrying { [client] in
                    try await client.upload(leader).shardsSealed
                }
                predecessor = Predecessor(
                    upload: leader, shardCount: shardCount, blocks: group.stored)
                lockedState = memory
            }
            return plan
        } catch {
            await group.stop()
            guard let leader = group.leader else {
                if predecessor == nil { forget(memory) }
                throw error
            }
            predecessor = nil
            throw await outcome(of: error, inGroup: leader, memory)
        }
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
                report.beginWalk(isChanged: true)
            }
        }
    }

    /// Opens the upload that the streams join, unless the predecessor can be that upload.
    ///
    /// - Parameters:
    ///   - byteCount: What the service checks its free space against.
    ///   - memory: Set to `nil` if the upload cannot be saved in it.
    private func openLeader(byteCount: Int?, _ memory: inout SavedUploads?) async throws -> String {
        let leader: String
        if let predecessor, predecessor.isJoinable {
            leader = predecessor.upload
        } else {
            var retries = context.retries
            leader = try await open(
                .car, byteCount: byteCount.map { UInt64($0) },
                lease: memory == nil ? Self.streamLease : nil,
                key: "\(UInt64.random(in: 0...UInt64.max))-\(UInt64.random(in: 0...UInt64.max))",
                &retries)
        }
        leases.keep(leader, client)
        let saved = SavedUpload(
            upload: leader, seed: [], bodyByteCount: 0, fingerprints: [],
            batch: parameters.pin.version.batch, isGroup: true)
        do {
            try memory?.save(saved, base: nil)
            try memory?.saveOrigin(of: leader, identity, client)
        } catch let error as IOError {
            warnOfForgetting(error)
            memory = nil
        }
        return leader
    }

    /// The error to report for a failure while streaming, and what becomes of the group.
    private func outcome(of error: any Error, inGroup leader: String, _ memory: SavedUploads?) async
        -> any Error
    {
        if error is UploadStranded { return UploadStranded(upload: leader) }
        if UploadStream.hasEnded(after: error) {
            // While the service cannot be asked, the group is assumed to be open.
            let status = try? await context.retrying { try await client.upload(leader) }
            guard let status, status.state != .open, status.waiting == nil else {
                return UploadStranded(upload: leader, cause: error)
            }
            forget(memory)
            return status.error.map(ClientError.refused) ?? error
        }
        if (error as? ClientError)?.rulesOutRetry == true {
            await abort(leader)
            forget(memory)
            return error
        }
        return await leaveOpen(leader, after: error, memory)
    }
}

extension ClientError {
    /// Whether the same command can never complete its upload, so that its shards are of no use.
    var rulesOutRetry: Bool { [.versionConflict, .typeConflict].contains(errorCode) }
}
