import Logging
import PosixIO
import ShardPlanner
import UploadService

/// The directory `fetches`, with one file per job. It is created with the first job.
struct FetchJobFiles: Sendable {
    let directory: String
    let workers: WorkerPool
    let log: Logger

    /// A corrupt file is skipped. Its upload expires like any abandoned one.
    func loadAll() async throws -> [FetchJob] {
        try await workers.run {
            var jobs: [FetchJob] = []
            guard try FileSystem.loadStatus(directory) != nil else { return jobs }
            for bytes in try Directory(directory).loadNames() {
                let name = String(decoding: bytes, as: UTF8.self)
                let path = directory + "/" + name
                if name.hasSuffix(FileSystem.unfinishedSuffix) { try FileSystem.removeFile(path) }
                guard let id = UploadID(name) else { continue }
                do {
                    jobs.append(try FetchJob(id: id, decoding: try FileSystem.loadFile(path)))
                } catch {
                    log.error(
                        "cannot read a fetch job; delete the file and pin its root again",
                        metadata: ["path": "\(path)", "error": "\(error)"])
                }
            }
            return jobs
        }
    }

    func save(_ job: FetchJob) async throws {
        try await workers.run {
            try FileSystem.makeDirectory(directory)
            try FileSystem.saveFile("\(directory)/\(job.id)", try job.encoded())
        }
    }

    func remove(_ id: UploadID) async throws {
        try await workers.run {
            try FileSystem.removeFile("\(directory)/\(id)")
            try FileSystem.synchronizeDirectory(directory)
        }
    }
}
