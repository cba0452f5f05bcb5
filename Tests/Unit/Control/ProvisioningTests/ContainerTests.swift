import NodeConfig
import SystemIO
import Testing

@testable import Provisioning

struct ContainerTests {
    private static let machine = ["/proc/meminfo": "MemTotal:       16777216 kB\nMemFree: 1 kB\n"]

    private func resources(_ files: [String: String]) -> [Int?] {
        let resources = MachineResources { files[$0] ?? Self.machine[$0] }
        return [resources.coreCount(schedulable: 64), resources.memoryBytes]
    }

    @Test func `the tightest cgroup limit counts`() {
        #expect(resources([:]) == [64, 16 << 30])
        let unified = [
            "/proc/self/cgroup": "0::/pods/a\n", "/sys/fs/cgroup/pods/a/cpu.max": "max 100000\n",
            "/sys/fs/cgroup/pods/cpu.max": "250000 100000\n", "/sys/fs/cgroup/pods/a/memory.max": "2147483648\n",
            "/sys/fs/cgroup/pods/memory.max": "max\n",
        ]
        #expect(resources(unified) == [3, 2 << 30])
        let legacy = [
            "/proc/self/cgroup": "5:memory:/docker/a\n4:cpu,cpuacct:/docker/a\n0::/\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "50000\n", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
        ]
        #expect(resources(legacy) == [1, 16 << 30])
        #expect(resources(legacy.merging(["/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n"]) { $1 }) == [64, 16 << 30])
    }

    @Test func `the official image's variables become quoted statements without passwords`() throws {
        let accounts = try InitialAccounts(
            EnvironmentVariables(["MARIADB_DATABASE": "a_`b", "MARIADB_USER": "o'k", "MARIADB_PASSWORD": "secret"])
        )
        #expect(
            accounts.statements == [
                "CREATE DATABASE IF NOT EXISTS `a_``b`;",
                """
                CREATE USER IF NOT EXISTS `o'k`@`%` IDENTIFIED BY PASSWORD '*14E65567ABDB5135D0CFD9A70B3032C179A49EE7';
                """,
                "GRANT ALL PRIVILEGES ON `a\\_``b`.* TO `o'k`@`%`;",
            ]
        )
    }

    @Test func `accounts get their hosts, and scripts get both forms of a variable`() throws {
        let accounts = try InitialAccounts(
            EnvironmentVariables([
                "MYSQL_ROOT_PASSWORD": "r", "MYSQL_USER": "app", "MARIADB_PASSWORD": "p", "MARIADB_USER_HOST": "10.1.%",
                "MARIADB_REPLICATION_USER": "cdc", "MARIADB_REPLICATION_PASSWORD": "c",
            ])
        )
        #expect(
            accounts.statements.contains { $0.contains("`app`@`10.1.%`") }
                && !accounts.statements.contains { $0.contains("`app`@`%`") }
        )
        #expect(accounts.statements.contains("GRANT REPLICATION SLAVE ON *.* TO `cdc`@`%`;") && accounts.loadsTimeZones)
        #expect(
            ["MARIADB_ROOT_PASSWORD", "MARIADB_USER", "MYSQL_PASSWORD"].map { accounts.scriptVariables[$0] } == [
                "r", "app", "p",
            ]
        )
        #expect(
            try !InitialAccounts(EnvironmentVariables(["MARIADB_DATABASE": "d", "MARIADB_INITDB_SKIP_TZINFO": "1"]))
                .loadsTimeZones
        )
    }

    @Test func `an application's MYSQL variables create nothing`() throws {
        #expect(
            try InitialAccounts(EnvironmentVariables(["MYSQL_USER": "app", "MYSQL_DATABASE": "d"])).statements == []
        )
        #expect(
            try InitialAccounts(EnvironmentVariables(["MYSQL_ROOT_PASSWORD": "p", "MYSQL_DATABASE": "d"])).database
                == "d"
        )
    }

    @Test(arguments: [
        ["MARIADB_USER": "app"], ["MARIADB_USER": "root", "MARIADB_PASSWORD": "p"],
        ["MARIADB_ROOT_PASSWORD_HASH": "'; DROP"], ["MARIADB_MASTER_HOST": "old"], ["MARIADB_REPLICATION_USER": "cdc"],
    ])
    func `incomplete or invalid variables are refused`(variables: [String: String]) {
        #expect(throws: EnvironmentVariables.Failure.self) { try InitialAccounts(EnvironmentVariables(variables)) }
    }
}
