import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// Shards that other peers' uploads have brought here, until those uploads end.
///
/// Each has a small file `received/<upload>.<number>` from before its rename on: after a restart it
/// tells that a shard file the state does not name yet belongs to an upload that may still be open.
package final class ReceivedShards: Sendable {
    /// One shard of an upload.
    package struct Place: Hashable, Sendable {
        let upload: UploadID
        let number: Int

        package init(upload: UploadID, number: Int) {
            self.upload = upload
            self.number = number
        }

        init?(parsing name: String) {
            let parts = name.split(separator: ".", omittingEmptySubsequences: false)
            guard parts.count == 2, let upload = UploadID(parts[0]), let number = Int(parts[1])
            else { return nil }
            self.init(upload: upload, number: number)
            // Another spelling of a name is not ours.
            guard number >= 0, self.name == name else { return nil }
        }

        var name: String { "\(upload).\(number)" }
    }

    private struct State {
        /// All there is something of: a marker, a file in staging or a copy.
        var places: [UploadID: Set<Place>] = [:]
        /// Being written at this moment.
        var arriving: Set<Place> = []
        /// What arrived, claimed. Of a shard there may be several generations, whose numbers do not tell which
        /// upload has brought them; and each may still get into the log, by what was signed for it.
        var copies: [Place: [ShardCopyID]] = [:]

        /// - Returns: Whether the copy was there before: one claim is enough.
        mutating func put(_ copy: ShardCopyID, at place: Place) -> Bool {
            places[place.upload, default: []].insert(place)
            if copies[place, default: []].contains(copy) { return true }
            copies[place, default: []].append(copy)
            return false
        }
    }

    private let directory: String
    private let store: ShardStore
    private let workers: WorkerPool
    private let state = Mutex(State())

    package init(dataDirectory: String, store: ShardStore, workers: WorkerPool) throws {
        directory = dataDirectory + "/received"
        self.store = store
        self.workers = workers
        try FileSystem.takeOverDirectory(directory, createsParents: false)
        for name in try Directory(directory).loadNames() {
            let text = String(decoding: name, as: UTF8.self)
            guard let place = Place(parsing: text) else {
                let suffix = FileSystem.unfinishedSuffix
                if text.hasSuffix(suffix),
                    Place(parsing: String(text.dropLast(suffix.count))) != nil
                {
                    try FileSystem.removeFile(directory + "/" + text)
                }
                continue
            }
            let bytes = try FileSystem.loadFile(directory + "/" + text)
            // What is cut or foreign names no shard, and then the sweep decides.
            let shard = try? CID(String(decoding: bytes.prefix { $0 > 0x20 }, as: UTF8.self))
            let claimed = shard.map(store.claimAll) ?? []
            state.withLock { state in
                state.places[place.upload, default: []].insert(place)
                state.copies[place] = claimed
            }
        }
    }

    /// Uploads that brought something here.
    package var uploads: Set<UploadID> { state.withLock { Set($0.places.keys) } }

    /// Notes that a shard is about to arrive. `announce` it before its file is renamed.
    ///
    /// - Returns: `false` while the same one is arriving already.
    package func begin(_ place: Place) -> Bool {
        state.withLock { state in
            guard state.arriving.insert(place).inserted else { return false }
            state.places[place.upload, default: []].insert(place)
            return true
        }
    }

    /// Notes that a shard is about to get its name here. `ShardStore.install` makes that durable.
    /// It blocks.
    package func announce(_ upload: UploadID, number: Int, shard: CID) throws {
        let place = Place(upload: upload, number: number)
        state.withLock { _ = $0.places[place.upload, default: []].insert(place) }
        try store.journal.save(
            Array("\(shard)\n".utf8), as: directory + "/" + place.name, isDeferred: true)
    }

    /// The newest copy that is here of an upload's shard; it is claimed until the upload has ended.
    package func copy(of upload: UploadID, number: Int) -> ShardCopyID? {
        state.withLock { state in
            state.copies[Place(upload: upload, number: number)]?
                .max { $0.generation < $1.generation }
        }
    }

    /// The shard has arrived whole and is claimed, in the generation that the state gives to new copies.
    ///
    /// - Returns: Copies for the same place whose claims are of no more use: another shard, what was dropped
    ///   since, or the copy itself where it was there before.
    package func arrived(_ place: Place, _ copy: ShardCopyID) -> [ShardCopyID] {
        state.withLock { state in
            state.arriving.remove(place)
            let former = (state.copies[place] ?? []).filter {
                $0.shard != copy.shard || $0.generation < copy.generation
            }
            state.copies[place]?.removeAll(where: former.contains)
            return state.put(copy, at: place) ? former + [copy] : former
        }
    }

    /// Takes over a claimed copy that is released when its upload has ended.
    package func adopt(_ copy: ShardCopyID, _ place: Place) {
        // Who goes on with an upload has made a claim of its own.
        if state.withLock({ $0.put(copy, at: place) }) { _ = store.release(copy) }
    }

    package func isArriving(_ upload: UploadID) -> Bool {
        state.withLock { state in state.arriving.contains { $0.upload == upload } }
    }

    package func failed(_ place: Place) {
        state.withLock { _ = $0.arriving.remove(place) }
    }

    /// Forgets an upload that has ended, and removes its markers and staging files.
    ///
    /// - Returns: Copies whose claims are to be released.
    package func forget(_ upload: UploadID) async throws -> [ShardCopyID] {
        let places = state.withLock { state in
            state.places[upload, default: []].subtracting(state.arriving)
        }
        let paths = places.map { directory + "/" + $0.name }
        try await workers.run { [store] in
            try store.staging.remove(upload: upload.description)
            for path in paths { try store.journal.remove(path) }
        }
        return state.withLock { state in
            state.places[upload]?.subtract(places)
            if state.places[upload]?.isEmpty == true { state.places[upload] = nil }
            let copies = places.flatMap { state.copies.removeValue(forKey: $0) ?? [] }
            // Frees the capacity that a large upload needed.
            if state.copies.isEmpty { state.copies = [:] }
            return copies
        }
    }
}
