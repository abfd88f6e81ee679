/// The CID options of an add contradict those that it inherits from its dataset.
package struct InheritedOptionsConflict: Error, CodedError {
    let recorded: String
    let cause: ParameterError

    package var errorCode: ErrorCode { .badParameter }

    package var description: String {
        "\(cause); the add inherits the dataset's CID options (\(recorded)), unless it specifies a "
            + "profile"
    }
}

extension AddParameters {
    /// Takes the profile of a dataset's newest version, and its CID options for those that this add
    /// omits. An add that specifies a profile has chosen all options, and must not call it.
    ///
    /// - Parameter recorded: As `cidOptions` writes them; `nil` if there are none.
    package func inheritingCIDOptions(_ recorded: String?) throws(InheritedOptionsConflict) -> Self
    {
        guard let recorded, format != .car else { return self }
        do throws(ParameterError) {
            let (own, previous) = (overrides.queryItems, try AddParameters(cidOptions: recorded))
            let inherited = previous.overrides.general.queryItems.filter { item in
                !own.contains { $0.name == item.name }
            }
            let profile = QueryItem(name: "profile", value: previous.profile.rawValue)
            var result = self
            result.profile = previous.profile
            result.overrides = try AddParameters(parsing: [profile] + own + inherited, now: .zero)
                .overrides
            return result
        } catch {
            throw InheritedOptionsConflict(recorded: recorded, cause: error)
        }
    }
}
