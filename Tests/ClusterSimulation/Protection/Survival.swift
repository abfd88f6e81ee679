import Multiformats
import Pinset

/// The failures that a shard survives, found by trying them. It shares no code with the daemon.
struct Survival: Hashable, CustomStringConvertible {
    /// The replicas of a shard, or one of its codes.
    struct Form {
        /// The holders of each distinct file.
        var files: [[PeerRecord]]
        let dataCount: Int

        func keeping(_ isKept: (PeerRecord) -> Bool) -> Form {
            Form(files: files.map { $0.filter(isKept) }, dataCount: dataCount)
        }
    }

    var disks: Int
    var hosts: Int
    var zones: Int

    var description: String { "\(disks) disks, \(hosts) hosts or \(zones) zones" }

    func isAtLeast(_ other: Survival) -> Bool {
        disks >= other.disks && hosts >= other.hosts && zones >= other.zones
    }

    func combined(with other: Survival, by choose: (Int, Int) -> Int) -> Survival {
        Survival(
            disks: choose(disks, other.disks), hosts: choose(hosts, other.hosts),
            zones: choose(zones, other.zones))
    }
}

extension Survival {
    /// Every number is -1 if no form is readable.
    init(_ forms: [Form]) {
        disks = Self.survivedFailures(of: forms, by: \.peer)
        hosts = Self.survivedFailures(of: forms, by: \.host)
        zones = Self.survivedFailures(of: forms, by: \.zone)
    }

    private static func survivedFailures<Label: Hashable>(
        of forms: [Form], by label: (PeerRecord) -> Label
    ) -> Int {
        let domains = Array(Set(forms.flatMap { $0.files.joined().map(label) }))
        let masks = forms.map { form in
            form.files.map { holders in
                holders.reduce(0) { $0 | 1 << (domains.firstIndex(of: label($1)) ?? 0) }
            }
        }
        func isFatal(_ failed: Int, orWith more: Int, from first: Int) -> Bool {
            guard more == 0 else {
                return (first..<domains.count).contains {
                    isFatal(failed | 1 << $0, orWith: more - 1, from: $0 + 1)
                }
            }
            return zip(forms, masks).allSatisfy { form, masks in
                masks.count { $0 & ~failed != 0 } < form.dataCount
            }
        }
        return ((0...domains.count).first { isFatal(0, orWith: $0, from: 0) } ?? 0) - 1
    }
}
