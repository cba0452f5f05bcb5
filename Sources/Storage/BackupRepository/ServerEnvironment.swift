import ByteCoding
package import ClusterModel

/// Everything besides the data on which the replay of transactions depends, and the settings that a restored cluster
/// inherits. A backup of release 0.2.0 records only the options.
package struct ServerEnvironment: Equatable, Sendable {
    package enum TimeZone: Equatable, Sendable {
        /// The contents of a zone file.
        case rules([UInt8])
        /// A value of `TZ` that names no file, such as `CET-1`.
        case variable(String)
    }

    /// These options fit a server to its machine, and a replay has its own values.
    private static let sizingPrefixes: [String] = [
        "innodb_buffer_pool_", "innodb_log_file_size", "innodb_io_capacity", "key_buffer_size",
    ]

    /// The node's `database.options`. Only a backup of release 0.2.0 has secret ones.
    package private(set) var options: [String: String]
    /// The names of the options whose values are left out.
    package private(set) var secretOptionNames: [String]
    package var series: ServerSeries?
    package var timeZone: TimeZone?
    /// The libraries of the loaded plugins, in order.
    package var plugins: [String] = []
    /// The global variables that can affect a replay.
    package var globals: [String: String] = [:]
    package var clusterName: String?
    /// The configuration keys that all nodes share, each as JSON.
    package var nodeSettings: [String: String] = [:]

    package init(options: [String: String]) {
        self.options = options.filter { !isSecretOption($0.key, value: $0.value) }
        secretOptionNames = Set(options.keys).subtracting(self.options.keys).sorted()
    }

    package init(fields: [String: String]) {
        func list(_ name: String) -> [String] { (fields[name] ?? "").split(separator: ",").map(String.init) }
        options = Fields.group("--", in: fields)
        secretOptionNames = list("secret_options")
        series = fields["series"].flatMap { ServerSeries(version: $0) }
        timeZone =
            fields["zone_rules"].flatMap { Base64.decode($0) }.map { .rules($0) }
            ?? fields["zone"].map { .variable($0) }
        plugins = list("plugins")
        globals = Fields.group("global.", in: fields)
        clusterName = fields["cluster"]
        nodeSettings = Fields.group("node.", in: fields)
    }

    package var fields: [String: String] {
        var fields: [String: String] = Fields.prefixed("--", options)
        fields.merge(Fields.prefixed("global.", globals)) { $1 }
        fields.merge(Fields.prefixed("node.", nodeSettings)) { $1 }
        fields["secret_options"] = secretOptionNames.joined(separator: ",")
        fields["series"] = series?.description
        fields["plugins"] = plugins.joined(separator: ",")
        fields["cluster"] = clusterName
        switch timeZone {
        case .rules(let bytes): fields["zone_rules"] = Base64.encode(bytes)
        case .variable(let value): fields["zone"] = value
        case nil: break
        }
        return fields
    }

    /// Supplies the value of a secret option.
    package mutating func reveal(_ name: String, value: String) {
        options[name] = value
        secretOptionNames.removeAll { $0 == name }
    }

    /// Whether a server with either environment gives a transaction the same effect.
    package func replaysLike(_ other: ServerEnvironment) -> Bool { replayPart == other.replayPart }

    private var replayPart: ServerEnvironment {
        var part: ServerEnvironment = self
        part.options = options.filter { name, _ in !Self.sizingPrefixes.contains(where: name.hasPrefix) }
        part.clusterName = nil
        part.nodeSettings = [:]
        return part
    }

}
