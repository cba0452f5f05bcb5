import ByteCoding
import JSONCoding

/// One key of `node.json`: the property that it sets, its valid values and its meaning.
///
/// `SettingKey.all` is the single source for parsing, validation, descriptions of defaults, reload rules,
/// `check-config` and the table in the documentation.
package struct SettingKey: Sendable {
    /// The key path, such as `limits.lineBytes`. Sections are not nested.
    package let path: String
    package let validValuesDescription: String
    package let defaultDescription: String
    /// Whether SIGHUP applies a new value. If false, a change requires a restart.
    package let isReloadable: Bool
    /// A one-sentence description of the setting.
    package let documentation: String
    /// The command-line flag that overrides the file.
    let flag: FlagBinding?

    /// Stores a JSON value in the settings and returns any errors. A flag's value is passed as a number if
    /// `parsesFlagAsNumber` is true.
    let decode: @Sendable (JSONValue, inout NodeSettings) -> [ValueError]
    let parsesFlagAsNumber: Bool
    /// Formats the current value for display. Never reveals a secret.
    package let displayValue: @Sendable (NodeSettings) -> String
    let hasEqualValue: @Sendable (NodeSettings, NodeSettings) -> Bool
    let copyValue: @Sendable (NodeSettings, inout NodeSettings) -> Void

    package static let optionsPath: String = "database.options"
    private static let keysByPath: [String: SettingKey] = Dictionary(uniqueKeysWithValues: all.map { ($0.path, $0) })

    static func named(_ path: String) -> SettingKey? { keysByPath[path] }

    /// A flag's name and the property of `CommandLineFlags` that holds its value.
    struct FlagBinding: Sendable {
        let name: String
        let valueKeyPath: any KeyPath<CommandLineFlags, String?> & Sendable
        /// Whether the flag takes no value. Its text is then `true` or `false`.
        let isSwitch: Bool

        init(_ name: String, _ text: any KeyPath<CommandLineFlags, String?> & Sendable, isSwitch: Bool = false) {
            self.isSwitch = isSwitch
            self.name = name
            self.valueKeyPath = text
        }
    }

    /// An error in a setting's value. If the value is an object, `memberName` can identify the invalid member.
    struct ValueError {
        var memberName: String?
        let location: TextLocation
        let message: String
    }

    /// - Parameter fallback: A description of the default, for a default value that is not self-explanatory.
    init<Value>(
        _ path: String,
        _ member: any WritableKeyPath<NodeSettings, Value> & Sendable,
        _ form: ValueFormat<Value>,
        reloadable: Bool = false,
        flag: FlagBinding? = nil,
        fallback: String? = nil,
        _ meaning: String
    ) {
        let unset = fallback ?? form.format(NodeSettings()[keyPath: member]) ?? "none"
        self.path = path
        self.validValuesDescription = form.validValuesDescription
        self.defaultDescription = unset
        self.isReloadable = reloadable
        self.documentation = meaning
        self.flag = flag
        self.parsesFlagAsNumber = form.parsesFlagAsNumber
        self.decode = { json, settings in
            switch form.parse(json) {
            case .value(let value):
                settings[keyPath: member] = value
                return []
            case .wrongFormat:
                let found = Value.self == Secret?.self ? "" : ", is \(json.content.displayText)"
                return [ValueError(location: json.location, message: "must be \(form.validValuesDescription)\(found)")]
            case .invalidMembers(let faults):
                return faults.map { ValueError(memberName: $0.name, location: $0.location, message: $0.message) }
            }
        }
        self.displayValue = { form.format($0[keyPath: member]) ?? unset }
        self.hasEqualValue = { $0[keyPath: member] == $1[keyPath: member] }
        self.copyValue = { $1[keyPath: member] = $0[keyPath: member] }
    }
}

extension NodeSettings {
    /// Returns the keys whose values differ: `changed` lists those that a reload applies, and `fixed` those that
    /// require a restart.
    package static func changedKeys(from old: NodeSettings, to new: NodeSettings) -> (
        changed: [String], fixed: [String]
    ) {
        let differing = SettingKey.all.filter { !$0.hasEqualValue(old, new) }
        return (differing.filter(\.isReloadable).map(\.path), differing.filter { !$0.isReloadable }.map(\.path))
    }

    /// Applies the reloadable settings of `new`.
    package mutating func reload(from new: NodeSettings) {
        for key in SettingKey.all where key.isReloadable { key.copyValue(new, &self) }
        cluster.acceptedSecrets = new.cluster.acceptedSecrets
    }

    /// The keys that should have one value on all nodes. Their values are numbers, booleans or texts.
    package static let sharedKeys: [String] = [
        "authentication", "tls.nodes", "tls.clients", "tls.version", "replication.acks", "replication.applyLagMs",
        "replication.heartbeatMs", "replication.peerTimeoutMs", "failover.electionTimeoutMs", "failover.mayLoseWrites",
        "outcomes.keepMs", "backup.repository", "backup.keyFile", "backup.schedule", "backup.keep",
        "backup.verifySchedule", "backup.endpoint", "backup.region", "backup.accessKeyId", "backup.secretKeyFile",
        "backup.caFile", "backup.addressing", "backup.serverSideEncryption", "backup.kmsKeyId", "verify.schedule",
        "verify.loadPercent", "failover.preferredSite",
    ]

    /// The shared keys that differ from their defaults, each with its value as JSON.
    package var sharedSettingsJSON: [String: String] { sharedSettingsJSON(and: []) }

    /// - Parameter further: more keys to include, as far as a cluster may set them.
    package func sharedSettingsJSON(and further: [String]) -> [String: String] {
        let keys: [String] = Self.sharedKeys + further.filter(ClusterKeys.isSettable)
        let changed = SettingKey.all.filter { keys.contains($0.path) && !$0.hasEqualValue(self, NodeSettings()) }
        return Dictionary(
            uniqueKeysWithValues: changed.map { key in
                let text = key.displayValue(self)
                var scratch: NodeSettings = self
                let isText: Bool = key.decode(
                    JSONValue(content: .string(text), location: TextLocation(line: 1, column: 1)),
                    &scratch
                ).isEmpty
                return (key.path, isText ? Self.jsonString(text) : text)
            }
        )
    }

    private static func jsonString(_ text: String) -> String {
        let escaped: [String] = text.unicodeScalars.map { scalar in
            guard scalar.value < 0x20 || scalar == "\"" || scalar == "\\" else { return String(scalar) }
            return "\\u00" + Hex.encode([UInt8(scalar.value)])
        }
        return "\"" + escaped.joined() + "\""
    }

    /// A listing of every key and its current value, one per line. Secrets are hidden.
    package var summary: String {
        let width = SettingKey.all.map(\.path.count).max() ?? 0
        return SettingKey.all.map { key in
            key.path + String(repeating: " ", count: width + 2 - key.path.count) + key.displayValue(self)
        }.joined(separator: "\n")
    }
}
