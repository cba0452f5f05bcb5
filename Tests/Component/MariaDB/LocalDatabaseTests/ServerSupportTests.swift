import Testing

@testable import LocalDatabase

@Suite struct ServerSupportTests {
    private func server(_ version: String, _ more: [[String?]] = []) -> ServerSupport {
        ServerSupport(rows: [["version", version]] + more)
    }

    @Test func `a tested series passes, and a later one gets a warning`() {
        for version in ["10.11.19-MariaDB-log", "11.8.9-MariaDB"] {
            #expect(server(version).unsupportedReason == nil && server(version).untestedVersionWarning == nil)
        }
        let later = server("12.3.1-MariaDB", [["binlog_storage_engine", ""], ["innodb_log_archive", "OFF"]])
        #expect(later.unsupportedReason == nil && later.untestedVersionWarning?.contains("12.3") == true)
    }

    @Test func `what is known not to work is refused`() {
        #expect(server("8.4.2").unsupportedReason?.contains("not MariaDB") == true)
        #expect(server("10.6.2-MariaDB").unsupportedReason?.contains("too old") == true)
        #expect(
            server("12.3.1-MariaDB", [["binlog_storage_engine", "InnoDB"]]).unsupportedReason?.contains(
                "binlog_storage_engine"
            ) == true
        )
        #expect(
            server("13.0.1-MariaDB", [["innodb_log_archive", "ON"]]).unsupportedReason?.contains("innodb_log_archive")
                == true
        )
    }

    @Test func `read_only may be a number or a name`() {
        let need = RequiredSettings.Setting("read_only", "1", .correctedAtRuntime, "")
        #expect(["1", "ON", "0", "OFF"].map { need.isMet(by: $0) } == [true, true, false, false])
    }

    @Test func `a limit on the system tablespace is no part of the layout`() {
        let layouts = ["ibdata1:12M:autoextend", "ibdata1:12M:autoextend:max:9G", "ibdata1:64M:autoextend"].map {
            server("11.8.9-MariaDB", [["innodb_data_file_path", $0]]).settingsThatMustMatch(isPrivate: true)
        }
        #expect(layouts[0] == layouts[1] && layouts[0] != layouts[2])
    }
}
