/// A series of MariaDB, such as 10.11. A server can take over the files and the log of an older series, but not those
/// of a newer one.
package struct ServerSeries: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// A default that a later series has changed, or a behavior that it has added with a variable.
    package struct ChangedDefault: Sendable {
        package let variable: String
        /// The value with which the later series behaves like the former.
        package let formerValue: String
        fileprivate let since: ServerSeries
    }

    /// What later series have added or removed. It stands in for a server that is not installed yet.
    package struct Additions: Sendable {
        package var reservedWords: Set<String> = []
        package var functions: Set<String> = []
        package var removedVariables: Set<String> = []
    }

    /// The latest series with long-term support, whether or not it is tested.
    package static let latest: ServerSeries = ServerSeries(12, 3)
    /// The series that the test suite runs on.
    package static let tested: [ServerSeries] = [ServerSeries(10, 11), ServerSeries(11, 8)]

    /// A test compares the variables of the tested series, and fails for a difference that is neither here nor known to
    /// be harmless.
    private static let changedDefaults: [ChangedDefault] = [
        ChangedDefault(variable: "innodb_snapshot_isolation", formerValue: "OFF", since: ServerSeries(11, 6)),
        ChangedDefault(variable: "character_set_collations", formerValue: "", since: ServerSeries(11, 5)),
        ChangedDefault(variable: "max_tmp_session_space_usage", formerValue: "0", since: ServerSeries(11, 5)),
        ChangedDefault(variable: "max_tmp_total_space_usage", formerValue: "0", since: ServerSeries(11, 5)),
        ChangedDefault(variable: "histogram_type", formerValue: "DOUBLE_PREC_HB", since: ServerSeries(11, 0)),
        ChangedDefault(
            variable: "optimizer_switch",
            formerValue: "hash_join_cardinality=off,cset_narrowing=off,sargable_casefold=off",
            since: ServerSeries(11, 3)
        ),
    ]

    private let major: Int, minor: Int

    package init(_ major: Int, _ minor: Int) {
        self.major = major
        self.minor = minor
    }

    /// Reads the beginning of a version such as `10.11.19-MariaDB`.
    package init?(version: some StringProtocol) {
        let numbers: [Int] = version.split(separator: ".", maxSplits: 2).prefix(2).compactMap { Int($0) }
        guard numbers.count == 2 else { return nil }
        self.init(numbers[0], numbers[1])
    }

    package var description: String { "\(major).\(minor)" }

    package static func < (a: ServerSeries, b: ServerSeries) -> Bool { (a.major, a.minor) < (b.major, b.minor) }

    /// MariaDB 11.5 has moved the end of a current row's period from 2038 to 2106.
    package var hasLateEndOfTime: Bool { self >= ServerSeries(11, 5) }

    /// They are known only between the tested series, for which a test compares them with the servers.
    package func additions(since former: ServerSeries) -> Additions {
        guard former < ServerSeries(11, 8), self >= ServerSeries(11, 8) else { return Additions() }
        func words(_ text: String) -> Set<String> { Set(text.split(separator: " ").map(String.init)) }
        return Additions(
            reservedWords: words("sql_after_gtids sql_before_gtids vector"),
            functions: words(
                """
                format_bytes format_pico_time json_array_intersect json_key_value json_object_filter_keys \
                json_object_to_array json_schema_valid kdf uuid_v4 uuid_v7 vec_distance vec_distance_cosine \
                vec_distance_euclidean vec_fromtext vec_totext
                """
            ),
            removedVariables: words(
                """
                date_format datetime_format debug_no_thread_alarm innodb_change_buffer_max_size innodb_change_buffering \
                innodb_defragment innodb_defragment_fill_factor innodb_defragment_fill_factor_n_recs \
                innodb_defragment_frequency innodb_defragment_n_pages innodb_defragment_stats_accuracy max_tmp_tables \
                old_alter_table time_format wsrep_causal_reads wsrep_load_data_splitting
                """
            )
        )
    }

    /// Returns the defaults that a server of this series must set back for data that began in another.
    package func changedDefaults(since origin: ServerSeries) -> [ChangedDefault] {
        Self.changedDefaults.filter { origin < $0.since && $0.since <= self }
    }
}

extension ServerSeries: TextCodable { package init?(wireText: String) { self.init(version: wireText) } }
