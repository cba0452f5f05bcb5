import Telemetry

/// The text of a `node.json` that is being composed.
struct ConfigurationText {
    /// The values are JSON.
    private var entries: [(key: String, value: String)] = []

    mutating func set(_ key: String, json: String) { entries = entries.filter { $0.key != key } + [(key, json)] }
    mutating func set(_ key: String, _ value: some CustomStringConvertible) {
        set(key, json: Self.quoted(value.description))
    }

    mutating func set(_ key: String, object: [String: String]) {
        let members = object.sorted { $0.key < $1.key }.map { "            \(Self.quoted($0)): \(Self.quoted($1))" }
        set(key, json: "{\n" + members.joined(separator: ",\n") + "\n        }")
    }

    private static func quoted(_ text: String) -> String { JSONValueTree.text(text).encodedText }

    var text: String {
        let paths = entries.map { $0.key.split(separator: ".", maxSplits: 1).map(String.init) }
        var seen: Set<String> = []
        let members = zip(paths, entries).filter { seen.insert($0.0.first ?? "").inserted }.map { path, entry in
            let inner = zip(paths, entries).filter { $0.0.count == 2 && $0.0[0] == path.first }.map {
                "        \(Self.quoted($0.0[1])): \($0.1.value)"
            }
            return "    \(Self.quoted(path.first ?? "")): "
                + (inner.isEmpty ? entry.value : "{\n" + inner.joined(separator: ",\n") + "\n    }")
        }
        return "{\n" + members.joined(separator: ",\n") + "\n}\n"
    }
}
