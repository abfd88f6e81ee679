import Multiformats

/// An upload that is open at a service, as this machine remembers it.
enum SavedUpload: Equatable {
    /// A form or an archive, which resumes at an offset.
    struct Body: Equatable {
        var upload: String
        /// Makes the same form again.
        var seed: [UInt64]
        var byteCount: UInt64
        var fingerprints: [UInt64]
        /// Set for a partial CAR.
        var base: Base?
        /// The upload that this one continues.
        var predecessor: String?
    }

    /// The copy of a root from another cluster.
    struct Mirror: Equatable {
        /// `nil` until the service has opened it.
        var upload: String?
        /// The idempotency key.
        var seed: [UInt64]
        var fingerprints: [UInt64]
        var base: Base?
        var predecessor: String?
    }

    struct Base: Equatable, Codable {
        var root: String
        var isComplete: Bool
    }

    case body(Body)
    /// A group of streams, which has no offsets.
    case group(leader: String)
    /// An upload that was refused for its size, with a hash of its command.
    case refusal(upload: String, fingerprint: UInt64)
    case mirror(Mirror)
}

extension SavedUpload.Base {
    init(_ blocks: BaseBlocks) {
        self.init(root: blocks.root.description, isComplete: blocks.isComplete)
    }
}

extension SavedUpload: Codable {
    /// The released JSON has the same fields for all kinds, and empty values in the unused ones.
    private struct Fields: Codable {
        var upload: String
        var seed: [UInt64] = []
        var bodyByteCount: UInt64 = 0
        var fingerprints: [UInt64] = []
        var base: Base?
        var predecessor: String?
        var isGroup: Bool?
    }

    init(from decoder: any Decoder) throws {
        let saved = try Fields(from: decoder)
        if saved.isGroup == true {
            self = .group(leader: saved.upload)
        } else if saved.seed.count != 2 {
            self = .refusal(upload: saved.upload, fingerprint: saved.fingerprints.first ?? 0)
        } else if saved.bodyByteCount == 0 {
            self = .mirror(
                Mirror(
                    upload: saved.upload.isEmpty ? nil : saved.upload, seed: saved.seed,
                    fingerprints: saved.fingerprints, base: saved.base,
                    predecessor: saved.predecessor))
        } else {
            self = .body(
                Body(
                    upload: saved.upload, seed: saved.seed, byteCount: saved.bodyByteCount,
                    fingerprints: saved.fingerprints, base: saved.base,
                    predecessor: saved.predecessor))
        }
    }

    func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }

    private var fields: Fields {
        switch self {
        case .body(let body):
            Fields(
                upload: body.upload, seed: body.seed, bodyByteCount: body.byteCount,
                fingerprints: body.fingerprints, base: body.base,
                predecessor: body.predecessor)
        case .group(let leader): Fields(upload: leader, isGroup: true)
        case .refusal(let upload, let fingerprint):
            Fields(upload: upload, fingerprints: [fingerprint])
        case .mirror(let copy):
            Fields(
                upload: copy.upload ?? "", seed: copy.seed, fingerprints: copy.fingerprints,
                base: copy.base, predecessor: copy.predecessor)
        }
    }
}
