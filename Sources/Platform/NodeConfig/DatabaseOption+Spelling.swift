/// MariaDB has several spellings for some options, and other names for some of their variables. This file makes them
/// one.
extension DatabaseOption {
    package static let timeZone: String = "default_time_zone"
    /// The server adds up the lines of these options. The others take their last line.
    package static let additiveNames: Set<String> = [
        "plugin_load_add", "optimizer_switch", "ignore_db_dirs", "performance_schema_instrument",
    ]

    private static let synonyms: [String: String] = [
        "log_slow_query": "slow_query_log", "log_slow_query_time": "long_query_time",
        "log_slow_query_file": "slow_query_log_file", "log_slow_min_examined_row_limit": "min_examined_row_limit",
        "tmp_memory_table_size": "tmp_table_size", "table_cache": "table_open_cache",
        "max_insert_delayed_threads": "max_delayed_threads", "slave_parallel_workers": "slave_parallel_threads",
        "storage_engine": "default_storage_engine", "tx_isolation": "transaction_isolation", "time_zone": timeZone,
    ]
    /// In these names, `skip` is not a prefix.
    private static let skipOptions: Set<String> = [
        "skip_external_locking", "skip_grant_tables", "skip_host_cache", "skip_name_resolve", "skip_networking",
        "skip_show_database", "skip_slave_start",
    ]

    /// The option under its one name, without the prefixes `loose`, `skip`, `disable` and `enable`.
    package var canonical: DatabaseOption {
        let written: String = String(
            decoding: name.lowercased().utf8.map { $0 == UInt8(ascii: "-") ? UInt8(ascii: "_") : $0 },
            as: UTF8.self
        )
        let plain: String = written.hasPrefix("loose_") ? String(written.dropFirst("loose_".count)) : written
        guard !Self.skipOptions.contains(plain),
            let prefix = ["skip_", "disable_", "enable_"].first(where: plain.hasPrefix)
        else {
            return DatabaseOption(name: Self.synonyms[plain] ?? plain, value: value)
        }
        let isOn: Bool = ["OFF", "FALSE", "0"].contains(value.uppercased()) != (prefix == "enable_")
        return DatabaseOption(name: String(plain.dropFirst(prefix.count)), value: isOn ? "ON" : "OFF").canonical
    }

    package var plainName: String { canonical.name }

    /// Returns the one name of an option or a variable.
    package static func plainName(of name: String) -> String { DatabaseOption(name: name, value: "").plainName }

    /// Returns the name of the option's global variable, which every supported server has.
    package static func variable(of option: String) -> String {
        [timeZone: "time_zone", "transaction_isolation": "tx_isolation"][option] ?? option
    }

    /// Returns the option, and those whose values the server derives from it.
    package static func names(affectedBy option: String) -> [String] {
        if option == "character_set_server" || option == "collation_server" {
            return ["character_set_server", "collation_server"]
        }
        return option == "query_cache_size" ? [option, "query_cache_type"] : [option]
    }

    /// The value as a number, with a suffix such as `M` resolved. Nil if it is no number.
    package var number: Double? {
        let shift: Int? = value.uppercased().last.flatMap { Array("KMGTPE").firstIndex(of: $0) }.map { 10 * $0 + 10 }
        let digits: Substring = shift == nil ? value[...] : value.dropLast()
        return digits.allSatisfy { $0.isNumber || $0 == "." || $0 == "-" }
            ? Double(digits).map { $0 * Double(1 << (shift ?? 0)) } : nil
    }
}

extension [DatabaseOption] {
    /// The value of an option, under any of its spellings.
    package subscript(name: String) -> String? { last { $0.plainName == name }?.canonical.value }
}
