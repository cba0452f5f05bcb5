/// One key of `node.json`: the property that it sets, its valid values and its meaning.
///
/// `SettingKey.all` is the single source for parsing, validation, descriptions of defaults, reload rules, `check-config` and the table in
/// the documentation.
package struct SettingKey: Sendable {
    /// The key path, such as `limits.lineBytes`. Sections are not nested.
    package let path: String
    package let values: String
    package let fallback: String
    /// Whether SIGHUP applies a new value. If false, a change requires a restart.
    package let isReloadable: Bool
    /// A one-sentence description of the setting.
    package let meaning: String
    /// The command-line flag that overrides the file.
    let flag: FlagName?

    /// Stores a JSON value in the settings and returns any errors. A flag's value is passed as a number if `parsesFlagAsNumber` is true.
    let decode: @Sendable (JSONValue, inout NodeSettings) -> [Fault]
    let readsNumbers: Bool
    /// Formats the current value for display. Never reveals a secret.
    package let shown: @Sendable (NodeSettings) -> String
    let isEqual: @Sendable (NodeSettings, NodeSettings) -> Bool
    let copy: @Sendable (NodeSettings, inout NodeSettings) -> Void

    /// A flag's name and the property of `CommandLineFlags` that holds its value.
    struct FlagName: Sendable {
        let name: String
        let text: any KeyPath<Flags, String?> & Sendable

        init(_ name: String, _ text: any KeyPath<Flags, String?> & Sendable) {
            self.name = name
            self.text = text
        }
    }

    /// An error in a setting's value. If the value is an object, `memberName` can identify the invalid member.
    struct Fault {
        var part: String?
        let place: Place
        let message: String
    }

    /// - Parameter fallback: A description of the default, for a default value that is not self-explanatory.
    init<Value>(
        _ path: String, _ member: any WritableKeyPath<NodeSettings, Value> & Sendable, _ form: ValueFormat<Value>, reloadable: Bool = false,
        flag: FlagName? = nil, fallback: String? = nil, _ meaning: String
    ) {
        let unset = fallback ?? form.write(NodeSettings()[keyPath: member]) ?? "none"
        self.path = path
        self.values = form.explanation
        self.fallback = unset
        self.isReloadable = reloadable
        self.meaning = meaning
        self.flag = flag
        self.readsNumbers = form.readsNumbers
        self.decode = { json, settings in
            switch form.read(json) {
            case .value(let value):
                settings[keyPath: member] = value
                return []
            case .mismatch:
                return [Fault(place: json.place, message: "must be \(form.explanation), is \(json.content.shown)")]
            case .faults(let faults):
                return faults.map { Fault(part: $0.name, place: $0.place, message: $0.message) }
            }
        }
        self.shown = { form.write($0[keyPath: member]) ?? unset }
        self.isEqual = { $0[keyPath: member] == $1[keyPath: member] }
        self.copy = { $1[keyPath: member] = $0[keyPath: member] }
    }
}

extension NodeSettings {
    /// Returns the keys whose values differ: `changed` lists those that a reload applies, and `fixed` those that require a restart.
    package static func reloadable(from old: NodeSettings, to new: NodeSettings) -> (changed: [String], fixed: [String]) {
        let differing = SettingKey.all.filter { !$0.isEqual(old, new) }
        return (differing.filter(\.isReloadable).map(\.path), differing.filter { !$0.isReloadable }.map(\.path))
    }

    /// Applies the reloadable settings of `new`.
    package mutating func reload(from new: NodeSettings) { for key in SettingKey.all where key.isReloadable { key.copy(new, &self) } }

    /// A listing of every key and its current value, one per line. Secrets are hidden.
    package var summary: String {
        let width = SettingKey.all.map(\.path.count).max() ?? 0
        return SettingKey.all.map { key in
            key.path + String(repeating: " ", count: width + 2 - key.path.count) + key.shown(self)
        }.joined(separator: "\n")
    }
}
