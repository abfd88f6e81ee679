#if DEBUG
    import Glibc
    import Synchronization

    /// Makes all system calls below a directory hang, slow down or fail. Debug builds only.
    ///
    /// Unit tests call `set`. For a daemon, `INGESTD_DISK_FAULTS` names a file that is read before
    /// every call, so that faults can change while it runs. Each line is a `Fault`, a space and a
    /// directory. A call below a listed directory on a thread that does not belong to that disk's pool
    /// is logged to the file of the same name with the suffix `.misplaced`.
    package enum InjectedFaults {
        package enum Fault: Equatable, Sendable {
            /// `healthy`: calls are only checked for their thread.
            case healthy
            /// `hung`: every call blocks until the fault is removed.
            case hung
            /// `frozen`: only changes block, as after `fsfreeze`.
            case frozen
            /// `slow:MILLISECONDS`: every read, write and sync is delayed.
            case slow(milliseconds: Int)
            /// `errors`: every call fails with EIO.
            case errors
            /// `read-only`: changes fail with EROFS.
            case readOnly
            /// `full`: changes that need space fail with ENOSPC.
            case full

            fileprivate init?(_ text: Substring) {
                switch text {
                case "healthy": self = .healthy
                case "hung": self = .hung
                case "frozen": self = .frozen
                case "errors": self = .errors
                case "read-only": self = .readOnly
                case "full": self = .full
                default:
                    guard text.hasPrefix("slow:"), let delay = Int(text.dropFirst(5)) else {
                        return nil
                    }
                    self = .slow(milliseconds: delay)
                }
            }
        }

        private static let faults = Mutex<[String: Fault]>([:])
        private static let file = getenv("INGESTD_DISK_FAULTS").map { String(cString: $0) }

        /// - Parameter fault: `nil` removes the fault and releases the calls that it blocks.
        package static func set(_ fault: Fault?, below directory: String) {
            faults.withLock { $0[directory] = fault }
        }

        /// Blocks for as long as the fault of `path` requires.
        ///
        /// - Returns: The `errno` with which the call must fail.
        static func apply(to access: DiskSeam.Access, _ path: String) -> Int32? {
            guard var fault = fault(at: path) else { return nil }
            if WorkerThread.current(serving: path) == nil { logMisplaced(access, path) }
            while fault == .hung || fault == .frozen && access.change != nil {
                usleep(20_000)
                fault = self.fault(at: path) ?? .healthy
            }
            switch (fault, access) {
            case (_, .close), (.readOnly, .change(.synchronizeAll)): return nil
            case (.errors, _): return EIO
            case (.readOnly, .change(let change)) where change != .synchronize: return EROFS
            // Opening a file that exists needs no space.
            case (.full, .change(.create)) where Glibc.access(path, F_OK) == 0: return nil
            case (.full, .change(let change)) where DiskFault.needsSpace.contains(change):
                return ENOSPC
            case (.slow(let delay), .read), (.slow(let delay), .change(.write)),
                (.slow(let delay), .change(.synchronize)):
                usleep(UInt32(clamping: delay * 1000))
                return nil
            default: return nil
            }
        }

        private static func fault(at path: String) -> Fault? {
            let all = faults.withLock { $0 }.merging(loadFaults()) { first, _ in first }
            return all.first { FileSystem.isPath(path, within: $0.key) }?.value
        }

        /// Uses the C library directly, because `FileSystem` would return here.
        private static func loadFaults() -> [String: Fault] {
            guard let file, let stream = fopen(file, "re") else { return [:] }
            defer { fclose(stream) }
            var faults: [String: Fault] = [:]
            var line = [CChar](repeating: 0, count: Int(PATH_MAX) + 32)
            while fgets(&line, Int32(line.count), stream) != nil {
                let bytes = line.prefix { $0 != 0 && $0 != 10 }.map(UInt8.init(bitPattern:))
                let words = String(decoding: bytes, as: UTF8.self)
                    .split(separator: " ", maxSplits: 1)
                guard words.count == 2, let fault = Fault(words[0]) else {
                    fatalError("\(file) has an invalid line: \(words)")
                }
                faults[String(words[1])] = fault
            }
            return faults
        }

        private static func logMisplaced(_ access: DiskSeam.Access, _ path: String) {
            guard let file, let stream = fopen(file + ".misplaced", "ae") else { return }
            fputs("\(access) \(path)\n", stream)
            fclose(stream)
        }
    }
#endif
