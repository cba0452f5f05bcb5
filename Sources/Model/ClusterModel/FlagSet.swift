/// The value of a variable such as `optimizer_switch`: a list of `flag=on` and `flag=off`. A server prints all of its
/// flags, and refuses a value with one that its series lacks.
package struct FlagSet: Sendable {
    package static let variableNames: Set<String> = ["optimizer_switch", "optimizer_trace"]

    private var items: [(flag: String, text: String)] = []

    /// Of several values for one flag, the last counts.
    package init(_ text: String) {
        for item in text.split(separator: ",") {
            let flag: String = item.prefix { $0 != "=" }.filter { $0 != " " }.lowercased()
            items.removeAll { $0.flag == flag }
            items.append((flag, String(item)))
        }
    }

    package var text: String { items.map(\.text).joined(separator: ",") }

    package func removing(_ flag: String) -> FlagSet { filter { $0 != flag } }

    /// - Parameter printed: the value of the server that is to get this one.
    package func limited(toFlagsOf printed: String) -> FlagSet {
        let known: Set<String> = Set(FlagSet(printed).items.map(\.flag))
        return filter { known.contains($0) || $0 == "default" }
    }

    private func filter(_ isKept: (String) -> Bool) -> FlagSet {
        var kept: FlagSet = self
        kept.items.removeAll { !isKept($0.flag) }
        return kept
    }
}
