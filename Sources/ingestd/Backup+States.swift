import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardStorage

/// The two states that `restore` and `recover` choose between.
extension Backup {
    /// Returns `nil` if a state is missing, corrupt, or the empty one that a refused start leaves.
    static func loadUsableState(_ path: String) throws -> PinsetState? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        do throws(StateStoreError) {
            let store = try StateStore(path: path)
            let state = try store.loadState()
            try store.close()
            return state.members.isEmpty ? nil : state
        } catch {
            switch error {
            case .damaged, .notAStateFile:
                print("\(path) is corrupt")
                return nil
            default: throw error
            }
        }
    }

    /// Like `loadState`, with an error that names the backup.
    static func loadSavedState(in folder: String, through directory: String) throws -> PinsetState?
    {
        do {
            return try loadState(in: folder, through: directory)
        } catch {
            throw RebuildError.badBackup(path: DataOption.stateFile(in: folder), cause: "\(error)")
        }
    }
}
