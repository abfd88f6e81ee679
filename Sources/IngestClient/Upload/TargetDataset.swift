import IngestAPI

/// What the service knows about the dataset that an add extends or creates.
package struct TargetDataset: Sendable {
    /// `nil` for the first add, and without a name.
    package var entry: CatalogEntry?

    package init(entry: CatalogEntry? = nil) { self.entry = entry }

    /// Binds an upload to the dataset, and completes its CID options with the dataset's. It also
    /// states them, because the service cannot derive them from a partial CAR.
    ///
    /// - Parameter hasProfile: The user has chosen a profile, so nothing is inherited.
    package func completing(_ parameters: AddParameters, hasProfile: Bool) throws -> AddParameters {
        var completed = try parameters.inheritingCIDOptions(
            hasProfile ? nil : entry?.latest?.cidOptions)
        completed.terms.dataset = entry?.id
        if !parameters.pin.name.isEmpty, parameters.format != .car {
            completed.pin.version.cidOptions = completed.cidOptions
        }
        return completed
    }

    /// Warns that an add cannot reuse the blocks of the previous version.
    package func cidOptionsWarning(for parameters: AddParameters) -> String? {
        guard parameters.format != .car, let previous = entry?.latest,
            let options = previous.cidOptions, options != parameters.cidOptions
        else { return nil }
        return
            "the CID options (\(parameters.cidOptions)) differ from those of \(previous.pin.name)@"
            + "\(previous.version) (\(options)), so unchanged files may be stored again"
    }
}

extension AddParameters {
    /// Keeps a rerun from resuming an upload that has inherited other CID options.
    package func inheritedIdentity(after requested: AddParameters) -> [String] {
        cidOptions == requested.cidOptions ? [] : [cidOptions]
    }
}

extension UploadContext {
    package func targetDataset(of pin: PinParameters) async throws -> TargetDataset {
        guard !pin.name.isEmpty else { return TargetDataset() }
        do {
            let entry = try await retrying { try await client.ownDataset(named: pin.name) }
            return TargetDataset(entry: entry)
        } catch let error as ClientError where !error.isPassing {
            // The upload itself reports errors of the address or the token.
            return TargetDataset()
        }
    }
}
