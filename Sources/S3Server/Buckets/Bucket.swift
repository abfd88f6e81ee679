import Multiformats
import Pinset
import S3Protocol

/// What a bucket's name means to a caller.
enum Bucket: Sendable {
    /// The newest version with the draft `s3` over it.
    case current(Dataset)
    case version(Claim, of: Dataset)
    case root(RootRecord)

    /// What clients are told. Signatures for any region are accepted.
    static let region = "us-east-1"

    /// An exact name wins over `NAME--VERSION` and over a CID.
    ///
    /// - Returns: `nil` if there is no such bucket, or the token may not see it.
    init?(named name: String, for token: TokenRecord?, in state: PinsetState) throws {
        if let dataset = try Self.dataset(named: name, for: token, in: state) {
            self = .current(dataset)
            return
        }
        for reading in BucketName.versionReadings(of: name) {
            guard let selector = VersionSelector(reading.version),
                let dataset = try Self.dataset(named: reading.name, for: token, in: state),
                let claim = state.version(selector, of: dataset.id)
            else { continue }
            self = .version(claim, of: dataset)
            return
        }
        // A name that is no CID means no root.
        guard let cid = try? CID(name), let record = state.root(cid, seenBy: token) else {
            return nil
        }
        self = .root(record)
    }

    var dataset: Dataset? {
        switch self {
        case .current(let dataset), .version(_, let dataset): dataset
        case .root: nil
        }
    }

    var owner: String { dataset?.owner ?? PinsetState.noOwner }

    private static func dataset(named name: String, for token: TokenRecord?, in state: PinsetState)
        throws -> Dataset?
    {
        do throws(ReferenceError) {
            let dataset = try state.resolveDataset(name, for: token)
            return dataset.isRemoved ? nil : dataset
        } catch {
            guard case .severalOwners(_, let owners) = error else { return nil }
            throw S3Error(
                .invalidRequest,
                "the name '\(name)' has several owners (\(owners.joined(separator: ", "))); use "
                    + "one owner's token, or a root's CID as the bucket")
        }
    }
}
