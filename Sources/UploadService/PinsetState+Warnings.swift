import IngestAPI
import Multiformats
import Pinset
import S3Protocol
import ShardPlanner

/// Warns of a write whose dataset is probably not the one that its sender meant.
extension PinsetState {
    /// What the response to a committed upload warns of: its placement, and its dataset's name.
    package func warning(ofUpload id: UploadID, for token: TokenRecord?) -> String? {
        guard let upload = upload(id), case .committed(let root, _) = upload.phase else {
            return nil
        }
        let names = dataset(writtenWith: upload.options).map { nameWarnings(of: $0, for: token) }
        return Self.joined(spreadWarning(ofRoot: root), names ?? [])
    }

    /// - Parameter owner: Of the dataset that was edited.
    package func addingNameWarnings(to edit: EditDocument, owner: String?, for token: TokenRecord?)
        -> EditDocument
    {
        guard let dataset = dataset(named: edit.dataset, owner: owner) else { return edit }
        var edit = edit
        edit.warning = Self.joined(edit.warning, nameWarnings(of: dataset, for: token))
        return edit
    }

    private func nameWarnings(of dataset: Dataset, for token: TokenRecord?) -> [String] {
        [ambiguityWarning(of: dataset, for: token), hidingWarning(of: dataset, for: token)]
            .compactMap(\.self)
    }

    private func ambiguityWarning(of dataset: Dataset, for token: TokenRecord?) -> String? {
        let name = dataset.name
        let components = name.split(separator: "/", omittingEmptySubsequences: false)
        // Text that is not a CID is a name.
        var isAmbiguous = (try? CID(String(components[0]))) != nil
        if components.count > 1 {
            // A name that does not resolve has no version yet.
            let meanings = (try? resolve(name, for: token, allowingPath: true)) ?? []
            let isLikePath = components.contains("") || components[0] == "ipfs"
            isAmbiguous = isAmbiguous || isLikePath || meanings.contains { $0.name != name }
        }
        return isAmbiguous ? HiddenName.warning(forAmbiguous: name) : nil
    }

    private func hidingWarning(of dataset: Dataset, for token: TokenRecord?) -> String? {
        HiddenName.readings(of: dataset.name).first { reading in
            visibleDatasets(named: reading.base, for: token).contains {
                reading.applies(tags: tags(of: $0.id))
            }
        }?.warning
    }

    private func visibleDatasets(named name: String, for token: TokenRecord?) -> [Dataset] {
        datasets(named: name).filter {
            !$0.isRemoved && token?.maySee(name: name, owner: $0.owner) != false
        }
    }

    private static func joined(_ first: String?, _ others: [String]) -> String? {
        let all = [first].compactMap(\.self) + others
        return all.isEmpty ? nil : all.joined(separator: ". ")
    }
}
