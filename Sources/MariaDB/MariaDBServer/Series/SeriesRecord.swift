package import ClusterModel
import Glibc
import JSONCoding
import SystemIO

/// The series of MariaDB that have used a database's files. The record is one of those files, so snapshots and backups
/// have it.
package struct SeriesRecord: Equatable, Codable, Sendable {
    /// The work that must be done before the server may serve.
    enum Upgrade: String, Codable {
        case systemTables
        /// The tables are rebuilt too, unless the server reports that the change buffer was empty.
        case allTables
    }

    /// mariadb-backup copies only the files of databases, and only those with certain extensions.
    private static let name: String = "mysql/ddbnode_series.opt"
    private static let firstWithoutChangeBuffer: ServerSeries = ServerSeries(11, 0)

    /// The newest series that has run on the files.
    package private(set) var series: ServerSeries
    /// The series in which the data began. A newer server keeps its defaults.
    package let origin: ServerSeries
    var pendingUpgrade: Upgrade?

    /// The options with which the server behaves like `origin`. The operator's options override them.
    package var keptDefaults: [ServerSetting] {
        series.changedDefaults(since: origin).map { ServerSetting(name: $0.variable, value: $0.formerValue) }
    }

    /// Returns nil if the files have no record.
    package static func read(in datadir: String) throws(MariaDBServerError) -> SeriesRecord? {
        guard System.exists(datadir + "/" + name) else { return nil }
        guard let record: SeriesRecord = System.read(datadir + "/" + name, bytesMax: 4096).flatMap({ JSON.decode($0) })
        else {
            throw .damagedSeriesRecord(path: datadir + "/" + name)
        }
        return record
    }

    /// Records that a server of the installed series is about to start on the files. It throws if they are newer.
    ///
    /// - Parameter lastRun: the series that has last run on files without a record, if they have no binlog that shows
    ///   it.
    @discardableResult package static func prepare(
        _ datadir: String,
        for installed: ServerSeries,
        lastRun: ServerSeries? = nil
    )
        throws(MariaDBServerError) -> SeriesRecord
    {
        let stored: SeriesRecord? = try read(in: datadir)
        var record: SeriesRecord =
            stored ?? inferred(datadir, lastRun: lastRun ?? binlogSeries(in: datadir), installed: installed)
        guard record.series <= installed else { throw .newerFiles(files: record.series, installed: installed) }
        if record.series < installed {
            let losesChangeBuffer: Bool =
                record.series < firstWithoutChangeBuffer && installed >= firstWithoutChangeBuffer
            record.pendingUpgrade = losesChangeBuffer ? .allTables : record.pendingUpgrade ?? .systemTables
            record.series = installed
        }
        if record != stored { try record.store(in: datadir) }
        return record
    }

    /// The series that has last run on the files, if that is known.
    package static func series(of datadir: String) throws(MariaDBServerError) -> ServerSeries? {
        try read(in: datadir)?.series ?? binlogSeries(in: datadir) ?? systemTablesSeries(in: datadir)
    }

    package static func remove(in datadir: String) { FileIO.removeIfPresent(datadir + "/" + name) }

    /// The series for which mariadb-install-db or mariadb-upgrade has last written the system tables.
    private static func systemTablesSeries(in datadir: String) -> ServerSeries? {
        ["mariadb_upgrade_info", "mysql_upgrade_info"].lazy.compactMap {
            System.read(datadir + "/" + $0, bytesMax: 100)
        }.first.flatMap {
            ServerSeries(version: String(decoding: $0, as: UTF8.self))
        }
    }

    /// Release 0.3.0 has started a newer server on older files without upgrading them. Such a database keeps the
    /// defaults that it has had since.
    private static func inferred(_ datadir: String, lastRun: ServerSeries?, installed: ServerSeries) -> SeriesRecord {
        let tables: ServerSeries? = systemTablesSeries(in: datadir)
        let series: ServerSeries = lastRun ?? tables ?? installed
        let presumedTables: ServerSeries = tables ?? ServerSeries.tested[0]
        let isCurrent: Bool = presumedTables >= series
        return SeriesRecord(series: series, origin: series, pendingUpgrade: isCurrent ? nil : .systemTables)
    }

    /// The first event of a binlog has the version of its writer.
    private static func binlogSeries(in datadir: String) -> ServerSeries? {
        let names: [String] = System.entries(of: datadir).filter {
            $0.hasPrefix("binlog.") && Int($0.dropFirst("binlog.".count)) != nil
        }
        let versionOffset: Int = 25
        return names.sorted { ($0.count, $0) > ($1.count, $1) }.lazy.compactMap { name in
            System.read(datadir + "/" + name, from: versionOffset, bytesMax: 50).flatMap {
                ServerSeries(version: String(decoding: $0, as: UTF8.self))
            }
        }.first
    }

    func store(in datadir: String) throws(MariaDBServerError) {
        let path: String = datadir + "/" + Self.name
        func sync(_ path: String) throws(MariaDBServerError) {
            let descriptor: Int32 = try System.call("open", path) { open(path, O_RDONLY | O_CLOEXEC) }
            defer { close(descriptor) }
            try System.call("sync", path) { fsync(descriptor) }
        }
        try System.writeOwnerOnlyFile(path + ".new", JSON.line(self) + "\n")
        try sync(path + ".new")
        try System.call("rename", path + ".new") { rename(path + ".new", path) }
        try sync(datadir + "/mysql")
    }
}
