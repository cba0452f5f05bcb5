import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Nodes that are configured by the environment, as in containers.
    @Suite struct ContainerBootstrapTests {
        @Test func `peers form one cluster in any order, also after the founder has lost its data`() throws {
            try Machines.run { machines in
                let ports = (0..<3).map { _ in Ports.next() }.sorted()
                let sqlPorts = (0..<3).map { _ in Ports.next() }
                func start(_ index: Int) throws {
                    let variables = [
                        "DDBNODE_PEERS=" + ports.map { "127.0.0.1:\($0)" }.joined(separator: ","),
                        "DDBNODE_CLUSTER_SECRET=0123456789abcdef", "DDBNODE_AUTHENTICATION=accounts",
                        "DDBNODE_HTTP_LISTEN=off", "DDBNODE_MYSQL_LISTEN=off", "MARIADB_ROOT_PASSWORD=it's root",
                        "MARIADB_DATABASE=my_app", "MARIADB_USER=app", "MARIADB_PASSWORD=p",
                    ]
                    let own = [
                        "--listen", "127.0.0.1:\(ports[index])", "--mysql-master-listen",
                        "127.0.0.1:\(sqlPorts[index])", "--data", "n\(index)",
                    ]
                    try machines.start("n\(index)", variables, own)
                }
                func sql(_ index: Int, _ login: String, _ text: String) throws -> String {
                    try machines.succeed(
                        "mariadb --no-defaults -h 127.0.0.1 -P \(sqlPorts[index]) \(login) my_app -Ne '\(text)'"
                    )
                }
                for index in [2, 0] { try start(index) }
                try waitUntil("the founder waits") { machines.log("n0").contains("it is empty") }
                #expect(machines.shell("ls n0").code != 0)
                try start(1)
                try machines.waitUntilHealthy("./n2")
                _ = try sql(1, "-uapp -pp", "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)")
                #expect(
                    try sql(2, "-uroot -p\"it's root\"", "INSERT INTO t VALUES (2); SELECT COUNT(*) FROM t") == "2\n"
                )

                for index in 0..<3 { machines.kill("n\(index)") }
                try waitUntil("its files are gone") { machines.shell("rm -r n0 n0.log").code == 0 }
                try start(0)
                try waitUntil("the founder waits") { machines.log("n0").contains("connection refused") }
                for index in [1, 2] { try start(index) }
                try machines.waitUntilHealthy("./n0")
                #expect(try sql(0, "-uapp -pp", "SELECT COUNT(*) FROM t") == "2\n")
                #expect(
                    try sql(0, "-uapp -pp", #"SELECT CONVERT_TZ("2020-07-01", "UTC", "Europe/Berlin")"#)
                        == "2020-07-01 02:00:00\n"
                )
                for index in 0..<3 {
                    #expect(try sql(index, "-uroot -p\"it's root\"", "SELECT CURRENT_USER()") == "root@%\n")
                    for login in ["-uroot", "-uroot -pwrong"] {
                        machines.expect(
                            "mariadb --no-defaults -h 127.0.0.1 -P \(sqlPorts[index]) \(login) -e 'DO 1'",
                            exitsWith: 1,
                            saying: "1045"
                        )
                    }
                }
            }
        }

        @Test func `first-start scripts run once and in order, and resume after a failure`() throws {
            try Machines.run { machines in
                let port = Ports.next()
                let sqlPort = Ports.next()
                try machines.succeed(
                    """
                    echo p > password; mkdir init; cd init; echo 'CREATE TABLE t (id SERIAL, step TEXT);' > 1.sql; \
                    touch README
                    echo "INSERT INTO t (step) VALUES ('gzip');" | gzip > 2.sql.gz
                    echo "echo \\"INSERT INTO t (step) VALUES ('sourced')\\" | docker_process_sql" > 3.sh
                    echo 'SELECT nonsense;' > 4.sql
                    cat > 5.sh <<'SCRIPT'
                    #!/bin/sh
                    mariadb --no-defaults -h 127.0.0.1 -P \(sqlPort) -uroot -p"$MARIADB_ROOT_PASSWORD" -e 'DO 1' && \
                    exit 1
                    mariadb --no-defaults -uroot -p"$MYSQL_ROOT_PASSWORD" "$MYSQL_DATABASE" -e "INSERT INTO t (step) \
                    VALUES ('client')"
                    SCRIPT
                    chmod +x 5.sh
                    """
                )
                let variables = [
                    "DDBNODE_ROLE=master", "DDBNODE_LISTEN=127.0.0.1:\(port)",
                    "DDBNODE_MYSQL_LISTEN=127.0.0.1:\(sqlPort)", "DDBNODE_HTTP_LISTEN=off",
                    "DDBNODE_MYSQL_SOCKET=\(machines.root)/sql", "DDBNODE_DATA=n", "DDBNODE_AUTHENTICATION=accounts",
                    "DDBNODE_DATABASE_INIT_SCRIPTS=init",
                    "MARIADB_ROOT_PASSWORD_FILE=password", "MARIADB_DATABASE=d", "MARIADB_INITDB_SKIP_TZINFO=1",
                ]
                try machines.start("n", variables, [])
                #expect(try machines.waitForEnd("n") == 1)
                #expect(machines.log("n").contains("init/4.sql failed"))
                try machines.succeed("echo \"INSERT INTO t (step) VALUES ('corrected');\" > init/4.sql")
                for _ in 0..<2 {
                    try machines.start("n", variables, [])
                    let query =
                        """
                        mariadb --no-defaults -h 127.0.0.1 -P \(sqlPort) -uroot -pp d -Ne 'SELECT step FROM t ORDER BY \
                        id'
                        """
                    let steps = try waitFor("drivers are admitted", within: 60) {
                        [machines.shell(query)].first { $0.code == 0 }?.output
                    }
                    #expect(steps == "gzip\nsourced\ncorrected\nclient\n")
                    machines.kill("n")
                }
            }
        }
    }
}
