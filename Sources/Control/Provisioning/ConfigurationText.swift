import JSONCoding
import Telemetry

/// The text of a `node.json` that is being composed.
struct ConfigurationText {
    /// The values are JSON.
    private var entries: [(path: [String], value: String)] = []

    /// Returns the key in the section `defaults`, where the cluster's value overrides it.
    static func asDefault(_ key: String) -> String { "defaults." + key }

    mutating func set(_ key: String, json: String) { set(Self.path(key), json: json) }

    mutating func set(_ key: String, _ value: some CustomStringConvertible) {
        set(key, json: Self.quoted(value.description))
    }

    mutating func set(_ key: String, object: [String: String]) {
        entries.removeAll { $0.path.starts(with: Self.path(key)) }
        for (name, value) in object.sorted(by: <) { set(Self.path(key) + [name], json: Self.quoted(value)) }
    }

    /// Adds the settings of another node or cluster, each as JSON. All that a cluster may change become defaults.
    mutating func inherit(_ settings: [String: String]) {
        for (key, json) in settings.sorted(by: <) {
            set(key == "authentication" ? key : Self.asDefault(key), json: json)
        }
    }

    private mutating func set(_ path: [String], json: String) {
        entries = entries.filter { $0.path != path } + [(path, json)]
    }

    private static func path(_ key: String) -> [String] { key.split(separator: ".").map(String.init) }

    private static func quoted(_ text: String) -> String { JSON.text(text).encodedText }

    var text: String {
        let isDefault: ((path: [String], value: String)) -> Bool = { $0.path.first == "defaults" }
        return Self.object(entries.filter { !isDefault($0) } + entries.filter(isDefault), depth: 0) + "\n"
    }

    private static func object(_ entries: [(path: [String], value: String)], depth: Int) -> String {
        let indent: String = String(repeating: "    ", count: depth)
        var seen: Set<String> = []
        let members: [String] = entries.filter { seen.insert($0.path[depth]).inserted }.map { first in
            let name: String = first.path[depth]
            let value: String =
                first.path.count == depth + 1
                ? first.value : object(entries.filter { $0.path[depth] == name }, depth: depth + 1)
            return "\(indent)    \(quoted(name)): \(value)"
        }
        return "{\n" + members.joined(separator: ",\n") + "\n\(indent)}"
    }
}
