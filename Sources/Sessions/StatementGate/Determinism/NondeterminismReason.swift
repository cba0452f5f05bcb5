/// The reason why a statement could produce different results on different nodes.
package enum NondeterminismReason: Hashable, Sendable, CaseIterable {
    case nondeterministicDefault
    case nondeterministicColumn
    case nondeterministicSchedule
    case unorderedAutoIncrement
    case unorderedAlterIgnore
    case createIgnoreSelect
    case directoryClause
    case tablespaceFile
    case externalEngine
    case spatialWithoutUniqueKey
    case versionedCascade
    case transactionVersioning
    case timeZoneInStoredColumn
    case uncheckedStoredColumn
    case renamedTemporaryTable
    case localStatistics
    case innoDBStatisticsWrite
    case quotedRole
    case currentRole
    case roleOfCurrentUser
    case replacesReferencedDatabase

    /// The error message: the reason, a semicolon, and what to do instead.
    package var explanation: String {
        switch self {
        case .nondeterministicDefault:
            """
            each node evaluates a new column's default for the existing rows, and this default is nondeterministic; \
            add the column without the default, fill it with UPDATE, and set the default with ALTER TABLE … ALTER … \
            SET DEFAULT
            """
        case .nondeterministicColumn:
            """
            each node evaluates a generated column, and this expression is nondeterministic; use it as the column's \
            DEFAULT, or compute it in the query
            """
        case .nondeterministicSchedule:
            "each node evaluates an event's schedule, and this schedule is nondeterministic; use a literal time"
        case .unorderedAutoIncrement:
            """
            no key orders the rows, so each node could number them differently; under LOCK TABLES, add a new column \
            without AUTO_INCREMENT, fill it with UPDATE … SET id = ROWNUM(), and then MODIFY it to AUTO_INCREMENT \
            (ddbnode doctor prints these steps); in a column that has numbers already, replace only each NULL and 0 \
            first; a 0 counts as a number only with NO_AUTO_VALUE_ON_ZERO in the session's sql_mode
            """
        case .unorderedAlterIgnore:
            """
            no key orders the rows, so each node could keep a different duplicate; delete the duplicates first, and \
            omit IGNORE
            """
        case .createIgnoreSelect:
            """
            the server loses rows when CREATE TABLE … IGNORE SELECT skips duplicates; create the table, then fill it \
            with INSERT IGNORE … SELECT
            """
        case .directoryClause: "a directory is local to one node; omit DATA DIRECTORY and INDEX DIRECTORY"
        case .tablespaceFile: "a tablespace file is local to one node; copy the rows with INSERT … SELECT or a dump"
        case .externalEngine:
            """
            this engine accesses data outside the database, which each node would read and write separately; use \
            another engine
            """
        case .spatialWithoutUniqueKey:
            """
            slaves cannot find the rows of a table that has a SPATIAL key but no PRIMARY or UNIQUE key; add a PRIMARY \
            KEY in the same statement or earlier
            """
        case .versionedCascade:
            """
            rows that CASCADE or SET NULL changes in a system-versioned table get different timestamps on each node; \
            use RESTRICT and change the rows with statements or a trigger, or omit SYSTEM VERSIONING
            """
        case .transactionVersioning:
            """
            the server logs changes to a table that is versioned by transaction ID as statements, and each node has \
            its own IDs; declare ROW START and ROW END as TIMESTAMP(6)
            """
        case .timeZoneInStoredColumn:
            "slaves compute a stored or indexed column again in their own time zone, and this expression "
                + "converts a TIMESTAMP; make the column "
                    + """
                    VIRTUAL without an index, derive it from a DATETIME or from UNIX_TIMESTAMP(column), or fill it \
                    with a trigger
                    """
        case .uncheckedStoredColumn:
            """
            the node must compare a new stored column with the table's other columns, and cannot do so here; send an \
            ALTER TABLE alone, and declare the columns that the expression uses in a CREATE TABLE … SELECT
            """
        case .renamedTemporaryTable:
            """
            other nodes would try to rename a table that exists only in this session; use ALTER TABLE … RENAME for a \
            temporary table
            """
        case .localStatistics:
            "the statement would collect statistics on this node only; omit LOCAL or NO_WRITE_TO_BINLOG"
        case .innoDBStatisticsWrite:
            "each node maintains these statistics itself; use ANALYZE TABLE or the table's STATS_… options"
        case .quotedRole:
            """
            the server neither escapes nor converts the names of this statement in the binlog, so other nodes misread \
            it; use a name without quotes and backslashes, and SET NAMES utf8mb4, or change a password with ALTER USER
            """
        case .currentRole: "other nodes do not know this session's role; name the role"
        case .roleOfCurrentUser:
            "the server does not tell other nodes whose role this is; name the account in place of CURRENT_USER"
        case .replacesReferencedDatabase:
            """
            foreign keys refer to tables in this database, so the server can fail halfway without logging which tables \
            it dropped; use DROP DATABASE, then CREATE DATABASE
            """
        }
    }

    /// Examples of the refused statements, for the manual.
    var examples: String {
        switch self {
        case .nondeterministicDefault:
            """
            `ALTER TABLE … ADD c … DEFAULT` of `UUID()`, `RAND()`, `NEXTVAL()`, `USER()`, `SYSDATE()`, `@@variable`, … \
            on a table with rows
            """
        case .nondeterministicColumn: "a generated column such as `… AS (UUID())`"
        case .nondeterministicSchedule: "`CREATE EVENT … AT NOW() + INTERVAL RAND() * 9 DAY`"
        case .unorderedAutoIncrement:
            "`ALTER TABLE … AUTO_INCREMENT` that numbers rows, unless the table is InnoDB and has a primary key"
        case .unorderedAlterIgnore: "`ALTER IGNORE TABLE` that can meet duplicates, on such a table"
        case .createIgnoreSelect: "`CREATE TABLE … IGNORE SELECT`"
        case .directoryClause: "`DATA DIRECTORY`, `INDEX DIRECTORY`"
        case .tablespaceFile: "`ALTER TABLE … DISCARD TABLESPACE`, `… IMPORT TABLESPACE`"
        case .externalEngine: "`ENGINE=CONNECT`, `FEDERATED`, `S3`, `SPIDER`, …"
        case .spatialWithoutUniqueKey: "a `SPATIAL` key in an InnoDB table without a `PRIMARY` or `UNIQUE` key"
        case .versionedCascade:
            "`WITH SYSTEM VERSIONING` together with `FOREIGN KEY … ON DELETE CASCADE`, `SET NULL`, …"
        case .transactionVersioning: "`BIGINT UNSIGNED AS ROW START`"
        case .timeZoneInStoredColumn:
            """
            `… AS (DATE(ts))`, stored or indexed, of a `TIMESTAMP`, or `… AS (UNIX_TIMESTAMP(dt)) STORED` of a \
            `DATETIME`
            """
        case .uncheckedStoredColumn: "`ALTER TABLE … AS (…) STORED` in a stored program"
        case .renamedTemporaryTable: "`RENAME TABLE` of a temporary table"
        case .localStatistics: "`ANALYZE LOCAL TABLE … PERSISTENT FOR …`"
        case .innoDBStatisticsWrite: "changes to `mysql.innodb_table_stats`, `mysql.innodb_index_stats`"
        case .quotedRole:
            """
            `SET PASSWORD` or `SET DEFAULT ROLE` with a quote or backslash in a name, or a name that is neither ASCII \
            nor UTF-8
            """
        case .currentRole: "`CREATE ROLE … WITH ADMIN CURRENT_ROLE`"
        case .roleOfCurrentUser: "`GRANT role TO CURRENT_USER`, `REVOKE role FROM CURRENT_USER`"
        case .replacesReferencedDatabase:
            "`CREATE OR REPLACE DATABASE` of a database with tables that foreign keys refer to"
        }
    }
}
