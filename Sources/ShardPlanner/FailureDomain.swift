/// What never holds two fragments of one shard (RFC 0030).
package enum FailureDomain: String, CaseIterable, Sendable {
    case host
    /// The files of a shard are still spread as evenly as possible over hosts and zones.
    case disk

    /// The domain of this kind in which a holder lies.
    package func domain(of site: Site) -> Machine {
        self == .host ? site.machine : .dedicated(site.peer)
    }
}
