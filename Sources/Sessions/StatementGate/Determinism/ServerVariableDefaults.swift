/// The server's defaults for the session variables that affect DDL, keyed by lowercase name.
package struct ServerVariableDefaults: Sendable, Hashable {
    private var values: [String: String]

    package init(_ values: [String: String] = [:]) { self.values = values.mapValues(Self.canonical) }

    /// Whether the value differs from the server's default. A nil value stands for a non-literal and always counts as
    /// different.
    package func differs(_ name: String, _ value: String?) -> Bool {
        guard let value else { return true }
        return value.lowercased() != "default" && values[name] != Self.canonical(value)
    }

    /// Returns those of these values that the other defaults do not have.
    package func values(differingFrom other: ServerVariableDefaults) -> [String: String] {
        values == other.values ? [:] : values.filter { other.values[$0.key] != $0.value }
    }

    private static func canonical(_ value: String) -> String {
        switch value.lowercased() {
        case "on", "true", "yes", "1": "1"
        case "off", "false", "no", "0": "0"
        default: value.lowercased()
        }
    }
}
