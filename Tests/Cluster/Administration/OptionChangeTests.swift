import ClusterHarness
import Testing

extension ClusterTier {
    /// `config set` and `SET GLOBAL` change one value, and the master orders the changes.
    @Suite struct OptionChangeTests {
        private let key = "database.options.long_query_time"

        @Test func `the last change of an option wins, and a failed one never spreads`() throws {
            try Machines.run { machines in
                let setup = InitializedNodes(machines: machines)
                try setup.initialize()
                try setup.join(2)
                try setup.join(3)
                try machines.waitUntilHealthy("n1/")
                try alternate(setup)
                refuse(setup)
                try followDependencies(setup)
                try overrideBlocked(setup)
                try fail(setup)
            }
        }

        private func query(_ setup: InitializedNodes, _ id: Int, _ sql: String) -> String {
            setup.machines.shell("ddbnode console n\(id)/ -e \"\(sql)\" --format tsv | tail -1 | tr -d '\\n'").output
        }

        private func require(_ setup: InitializedNodes, _ value: String, on ids: [Int] = [1, 2, 3]) throws {
            for id in ids {
                try waitUntil("node \(id) has \(value)") {
                    query(setup, id, "SELECT ROUND(@@long_query_time)") == value
                }
            }
        }

        private func alternate(_ setup: InitializedNodes) throws {
            setup.succeed("config get n2/ \(key)", saying: "No option sets it")
            setup.succeed("config set n2/ \(key) 2", saying: "in effect on nodes 1, 2 and 3")
            try require(setup, "2")
            setup.succeed("console n1/ -e 'SET GLOBAL log_slow_query_time = 3'", saying: "")
            try require(setup, "3")
            setup.succeed("config get n3/ \(key)", saying: "It comes from SET GLOBAL")
            // The document has this value already, under another spelling.
            setup.succeed(
                "config set n3/ database.options.loose-log-slow-query-time 2",
                saying: "in effect on nodes 1, 2 and 3"
            )
            try require(setup, "2")
            try setup.machines.succeed(
                #"[ "$(ddbnode config history n3/ \#(key) | awk 'NR > 1 { printf "%d<%d %s,", $3, $4, $5 }')" = '2<0 config,3<2 SET,2<3 config,' ]"#
            )
            setup.succeed("console n1/ -e 'SET GLOBAL long_query_time = 4'", saying: "")
            setup.succeed("switchover n1/ --to 2 --yes", saying: "Node 2 is master")
            setup.succeed("restart n1/ 3 --yes", saying: "Done.")
            try require(setup, "4")
            setup.succeed("config unset n1/ \(key)", saying: "no value")
            try require(setup, "10")
        }

        private func refuse(_ setup: InitializedNodes) {
            for (option, reason) in [
                ("innodb_buffer_pool_size 384G", "--force"), ("max_allowed_packet 128", "--force"),
                ("innodb_encrypt_log ON", "plugin"), ("innodb_flush_method nothing", "mariadbd refuses it"),
                ("default_time_zone Mars/Olympus", "time zone"),
                ("sql_select_limit 5", "SET GLOBAL"), ("wait_timeout 5m", "would use 5242880"),
                ("lock_wait_timeout 1k", "would use 1024"), ("div_precision_increment 6", "equal on all nodes"),
            ] { setup.fail("config set n1/ database.options.\(option)", saying: reason) }
            setup.succeed("config get n1/", saying: "no values")
            setup.succeed(
                "config set n1/ database.options.thread_cache_size 99999 --force",
                saying: "has adjusted it to"
            )
        }

        /// Node 2 is master, and a restarted node applies all stored values again.
        private func followDependencies(_ setup: InitializedNodes) throws {
            setup.succeed("config set n1/ database.options.character_set_server latin2", saying: "in effect")
            for assignment in [
                "innodb_io_capacity_max = 9000", "innodb_io_capacity = 8000", "innodb_io_capacity_max = 400",
                "innodb_io_capacity_max = 8500", "collation_server = utf8mb4_bin",
            ] { setup.succeed("console n2/ -e 'SET GLOBAL \(assignment)'", saying: "") }
            setup.succeed("config get n2/ database.options.character_set_server", saying: "it was set to latin2")
            setup.succeed("console n2/ -e 'SET GLOBAL character_set_server = DEFAULT'", saying: "")
            setup.succeed("restart n1/ 3 --yes", saying: "Done.")
            for id in 1...3 {
                try waitUntil("node \(id) agrees") {
                    query(setup, id, "SELECT CONCAT(@@innodb_io_capacity, ' ', @@global.collation_server)")
                        == "400 latin2_general_ci"
                }
            }
        }

        /// A read lock keeps the master from storing a SET GLOBAL.
        private func overrideBlocked(_ setup: InitializedNodes) throws {
            try setup.machines.start(
                "lock",
                [],
                ["console", "n2/", "-e", "FLUSH TABLES WITH READ LOCK; SELECT SLEEP(100)"]
            )
            try waitUntil("the lock is held") {
                setup.machines.shell("ddbnode console n2/ -e 'SHOW PROCESSLIST'").output.contains("SLEEP(100)")
            }
            setup.succeed("console n2/ -e 'SET GLOBAL long_query_time = 5'", saying: "")
            setup.succeed("config set n2/ \(key) 6", saying: "is 6")
            setup.machines.kill("lock")
            setup.succeed("console n2/ -e 'SET GLOBAL max_error_count = 65'", saying: "")
            try waitUntil("node 3 has the later assignment") { query(setup, 3, "SELECT @@max_error_count") == "65" }
            try require(setup, "6")
            setup.succeed("config unset n1/ \(key)", saying: "no value")
        }

        private func fail(_ setup: InitializedNodes) throws {
            setup.machines.kill("n1")
            setup.machines.kill("n3")
            setup.fail("config set n2/ \(key) 7", code: 3, saying: "nothing was changed")
            try setup.start(1)
            try setup.start(3)
            try setup.machines.waitUntilHealthy("n2/")
            setup.succeed("config set n1/ limits.idleMs 5000", saying: "in effect on nodes 1, 2 and 3")
            try require(setup, "10")
            setup.succeed("config diff n1/", saying: "the same configuration")
        }
    }
}
