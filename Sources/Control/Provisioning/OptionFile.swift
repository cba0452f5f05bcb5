import AdminClient
import ClusterModel
import DataDirectory
import NodeConfig
import SystemIO

/// The server options of a my.cnf, translated into `database.options`.
///
/// Source: https://mariadb.com/kb/en/configuring-mariadb-with-option-files/
struct OptionFile {
    struct Line {
        let option: DatabaseOption
        /// The file and the line number.
        let place: String
    }

    private static let includeDepthMax: Int = 10
    /// The server would not find its files without these options, and a node allows none of them.
    private static let directoryOptions: [String] = [
        "innodb_data_home_dir", "innodb_log_group_home_dir", "innodb_undo_directory", "aria_log_dir_path",
    ]

    private(set) var lines: [Line] = []

    init() {}

    /// - Parameter series: the version whose groups apply, such as `10.11`.
    init(path: String, series: String) throws(CommandFailure) { try read(path, series: series, depth: 0) }

    private mutating func read(_ path: String, series: String, depth: Int) throws(CommandFailure) {
        guard depth < Self.includeDepthMax else { throw CommandFailure("\(path) includes itself", .usage) }
        guard let text = try? TextFile.read(path) else {
            throw CommandFailure("the option file \(path) cannot be read", .usage)
        }
        let groups =
            ["server", "client-server", "galera"]
            + ["mysqld", "mariadb", "mariadbd"].flatMap { [$0, "\($0)-\(series)"] }
        var applies = false
        for (index, raw) in text.trimmingPrefix("\u{FEFF}").split(
            omittingEmptySubsequences: false,
            whereSeparator: \.isNewline
        ).enumerated() {
            if let include = raw.wholeMatch(of: /\s*!include(dir)?\s+(.+?)\s*/) {
                let names = ((try? FileIO.entryNames(in: String(include.2))) ?? []).filter { $0.hasSuffix(".cnf") }
                    .sorted()
                for file in include.1 == nil
                    ? [String(include.2)] : names.map({ include.2.replacing(/\/$/, with: "") + "/" + $0 })
                {
                    try read(file, series: series, depth: depth + 1)
                }
            } else if let group = raw.prefixMatch(of: /\s*\[\s*(.*?)\s*\]/) {
                applies = groups.contains(group.1.lowercased())
            } else if applies, !raw.contains(/^\s*([#;]|$)/) {
                guard let match = raw.wholeMatch(of: /\s*([\w.-]+)\s*(?:=\s*(?:"(.*?)"|'(.*?)'|([^#]*?)))?\s*(?:#.*)?/)
                else {
                    throw CommandFailure("\(path):\(index + 1): this line is not an option", .usage)
                }
                let value = Self.unescaped(match.2 ?? match.3 ?? match.4 ?? "ON")
                lines.append(
                    Line(
                        option: DatabaseOption(name: match.1.lowercased().replacing("-", with: "_"), value: value),
                        place: "\(path):\(index + 1)"
                    )
                )
            }
        }
    }

    private static func unescaped(_ text: Substring) -> String {
        String(text).replacing(/\\([\\'"st])/) { ["s": " ", "t": "\t"][String($0.1)] ?? String($0.1) }
    }

    /// Adds the default character set or collation of a server's series, where it differs from a node's
    /// utf8mb4_general_ci.
    static func keepingCharacterSet(_ options: [String: String], of series: ServerSeries) -> [String: String] {
        var options = options
        guard options["collation_server"] == nil else { return options }
        if series < ServerSeries(11, 6) {
            options["character_set_server"] = options["character_set_server"] ?? "latin1"
        } else if (options["character_set_server"] ?? "utf8mb4").lowercased() == "utf8mb4" {
            let mapping = options["character_set_collations"] ?? "utf8mb4=uca1400_ai_ci"
            options["collation_server"] = mapping.firstMatch(of: /utf8mb4\s*=\s*(?:utf8mb4_)?(\w+)/).map {
                "utf8mb4_" + $0.1
            }
        }
        return options
    }

    /// Adds the defaults of a series before 10.11 that an application can notice. `SeriesRecord` keeps later ones.
    static func keepingBehavior(_ options: [String: String], of series: ServerSeries) -> [String: String] {
        var former: [String: String] = [:]
        if series < ServerSeries(10, 6) { former["max_recursive_iterations"] = "4294967295" }
        if series < ServerSeries(10, 10) {
            former["explicit_defaults_for_timestamp"] = "OFF"
            former["optimizer_prune_level"] = "1"
        }
        let chosen: Set<String> = Set(options.keys.map(DatabaseOption.plainName(of:)))
        return options.merging(former.filter { !chosen.contains($0.key) }) { own, _ in own }
    }

    subscript(name: String) -> String? { lines.last { $0.option.name == name }?.option.value }

    /// Returns the line that keeps database files outside the data directory, if there is one.
    func foreignDirectory(datadir: String) -> Line? {
        lines.first { line in
            let name = String(line.option.name.trimmingPrefix("loose_"))
            let value = line.option.value
            return Self.directoryOptions.contains(name) && ![datadir, datadir + "/", ".", "./", ""].contains(value)
                || name == "innodb_data_file_path" && value.contains("/")
        }
    }

    /// Returns the options that a node accepts, and a message for each line that is dropped.
    ///
    /// - Parameters:
    ///   - rejection: returns the installed server's complaint about options, if it has one.
    ///   - fullNames: the server's options, by which abbreviations are resolved.
    func translated(fullNames: [String] = [], rejection: ([DatabaseOption]) -> String?) -> (
        options: [String: String], dropped: [String]
    ) {
        var kept: [Line] = []
        var dropped: [String] = []
        for line in lines {
            let isLogFile =
                line.option.name.hasSuffix("_file") && line.option.name.contains("log")
                && line.option.value.hasPrefix("/")
            let reason =
                OptionRules.refusal(of: line.option)?.advice
                ?? (isLogFile ? "the node can write only to its data directory" : nil)
            if let reason {
                dropped.append("\(line.place): \(line.option.name) was dropped: \(reason)")
            } else {
                kept.append(line)
            }
        }
        // A plugin's options are valid only together with the plugin.
        let plugins = kept.map(\.option).filter { $0.name.hasPrefix("plugin_") }
        let hasRejected = rejection(kept.map(\.option)) != nil
        var options: [String: String] = [:]
        var spellings: [String: String] = [:]
        for line in kept {
            let name = line.option.name
            let value = line.option.value
            if hasRejected, let reason = rejection((name.hasPrefix("plugin_") ? [] : plugins) + [line.option]) {
                dropped.append("\(line.place): \(name) was dropped: \(reason)")
            } else {
                let plain: String = line.option.plainName
                let candidates: Set<String> = Set(
                    fullNames.filter { $0.hasPrefix(plain) }.map(DatabaseOption.plainName(of:))
                )
                let option: String = candidates.count == 1 ? candidates.first ?? plain : plain
                let former: String? = spellings.updateValue(name, forKey: option).flatMap {
                    options.removeValue(forKey: $0)
                }
                // An empty line of these options resets the list.
                let isAdded: Bool =
                    DatabaseOption.additiveNames.contains(option) && !value.isEmpty
                    && former?.isEmpty == false
                options[name] = isAdded ? (former ?? "") + (option == "plugin_load_add" ? ";" : ",") + value : value
                // The server refuses a flag that one value has twice.
                if FlagSet.variableNames.contains(option) { options[name] = options[name].map { FlagSet($0).text } }
            }
        }
        return (options, dropped)
    }
}
