import StatementGate
import Testing

struct TrackingSettingsTests {
    private func settings(_ sql: String) -> TrackingSettings? { TrackingSettings(Array(sql.utf8), mode: .standard) }

    private func text(_ sql: String) -> String? {
        settings(sql).map { String(decoding: $0.rewrittenSQL, as: UTF8.self) }
    }

    @Test func `the server keeps what the node needs to hear, and the client's wish is known`() {
        let some = settings(
            """
            SET NAMES utf8mb4, @@session.session_track_system_variables := ' last_gtid, Sql_Mode', \
            session_track_schema=off, autocommit=1
            """
        )
        #expect(some?.variables == .named(["last_gtid", "sql_mode"]))
        #expect(some?.tracksSchema == false)
        #expect(some?.tracksStateChange == nil)
        #expect(
            text(
                """
                set session session_track_system_variables = CONCAT(@@session_track_system_variables, ',last_gtid'), \
                autocommit=1
                """
            )
                == "set session session_track_system_variables = 'last_gtid,unique_checks,*', autocommit=1"
        )
        #expect(
            settings("SET session_track_system_variables=CONCAT(@@session_track_system_variables, ',a')")?.variables
                == .all
        )
        #expect(settings("SET session_track_system_variables=DEFAULT")?.variables == .serverDefault)
        #expect(settings("SET session_track_state_change=1")?.tracksStateChange == true)
    }

    @Test func `a variable without a scope is given one, wherever it is set`() {
        func told(_ sql: String) -> String? {
            sorted(sql).classification?.withExplicitSessionScope(Array(sql.utf8)).map {
                String(decoding: $0, as: UTF8.self)
            }
        }
        #expect(
            told("SET @@sql_mode='', @a=@@autocommit, @@`autocommit` = 1")
                == "SET @@SESSION.sql_mode='', @a=@@autocommit, @@SESSION.`autocommit` = 1"
        )
        #expect(
            told("CREATE PROCEDURE p() IF @@max_connections = 1 THEN SET @@time_zone='UTC'; END IF")
                == "CREATE PROCEDURE p() IF @@max_connections = 1 THEN SET @@SESSION.time_zone='UTC'; END IF"
        )
        for sql in ["SET @@session.sql_mode=''", "SET sql_mode=''", "SELECT @@sql_mode = ''", "SET @a = 1"] {
            #expect(told(sql) == nil, "\(sql)")
        }
    }

    @Test(arguments: [
        "SET autocommit=1", "SET @a=(@@session_track_schema=0), @b=7", "SET @a=@@session_track_schema=0, @b=7",
        "SELECT 'session_track_schema=0'", "SET @a='session_track_schema=0'", "SET GLOBAL session_track_schema=0",
        "SET STATEMENT session_track_schema=0 FOR SELECT 1", "SET @@global.session_track_schema=0",
        "SET @x=@@session_track_schema", "", "SET session_track_schema='",
    ])
    func `other texts stay as they are`(sql: String) { #expect(settings(sql) == nil) }

    @Test func `what the text becomes may run, and no other value may`() {
        for sql in [
            "SET session_track_schema=0",
            "SET lock_wait_timeout=1, session_track_system_variables='a', session_track_state_change=ON",
        ] {
            #expect(sorted(sql).classification?.classes.contains(.breaksReplication) == true)
            #expect(sorted(text(sql) ?? "").classification?.statementClass == .session)
        }
        #expect(sorted("SET GLOBAL session_track_schema=1").classification?.statementClass == .breaksReplication)
    }
}
