import ClusterHarness
import Testing

extension ClusterTier {
    /// An operator changes a cluster from `init` and `join` without editing a file.
    @Suite struct ClusterConfigurationTests {
        @Test func `a setting and a new secret reach every node`() throws {
            try Machines.run { machines in
                let setup = InitializedNodes(machines: machines)
                try setup.initialize()
                try setup.join(2)
                try waitUntil("it follows", within: 120) {
                    machines.shell("ddbnode console n2/ -e .status").output.contains("All is well")
                }
                setup.succeed("config set n2/ limits.statementMs 30000", saying: "in effect on nodes 1 and 2")
                try machines.succeed(
                    "ddbnode console n1/ -e '.config get' --format tsv | grep -P '^limits.statementMs\\t30000'"
                )
                try machines.succeed("cp -p n1.secret old.secret")
                setup.succeed("rotate secret n2/", saying: "The cluster has a new secret.")
                try machines.succeed("cmp n1.secret n2.secret && ! cmp -s n1.secret old.secret")
            }
        }

        @Test func `settings, backups and rotations reach every node, and a writer behind a gateway sees no error`()
            throws
        {
            try Machines.run { machines in
                let setup = InitializedNodes(machines: machines)
                try setup.initialize()
                try setup.join(2)
                try setup.join(3, ["DDBNODE_LOG_SLOW_MS=7"])
                try machines.waitUntilHealthy("n1/")
                try machines.succeed(
                    """
                    ddbnode join $(ddbnode token create n1/ --gateway | grep -o 'ddb2:[^ ]*') --gateway --config \
                    g.json --data g --no-start --mysql-listen 127.0.0.1:\(setup.gatewayPort) --mysql-socket off \
                    --http-listen off
                    """
                )
                try machines.start("g", [], ["--config", "g.json"])
                let client = "mariadb --no-defaults -h127.0.0.1 -P\(setup.gatewayPort) -uadmin -psecret"
                try waitUntil("the gateway serves") {
                    machines.shell("\(client) -e 'CREATE DATABASE d; CREATE TABLE d.t (i INT PRIMARY KEY)'").code == 0
                }
                let inserts =
                    """
                    for i in $(seq 20000); do [ -e stop ] && break; echo \"INSERT INTO d.t VALUES ($i);\"; echo $i > \
                    count; sleep 0.05; done
                    """
                let writer = Background { [root = machines.root] in
                    Processes.shell("cd \(root); (\(inserts)) | \(client) 2>&1").output
                }
                defer { machines.shell("touch stop") }

                try changeValues(setup)
                try restartForOptions(setup)
                try enableBackups(setup)
                try rotate(setup)
                try replaceNode(setup)

                try machines.succeed("touch stop")
                #expect(try writer.value() == "")
                #expect(
                    try machines.succeed("\(client) -Ne 'SELECT COUNT(*) FROM d.t'") == machines.succeed("cat count")
                )
            }
        }

        private func changeValues(_ setup: InitializedNodes) throws {
            setup.fail("config diff n1/", saying: "from its environment")
            setup.succeed(
                "config set n2/ log.slowMs 250",
                saying: "Node 3 keeps 7, because its environment overrides the cluster"
            )
            setup.succeed("config get n3/ log.slowMs --json", saying: #""value":250,"cluster_value":250"#)
            setup.succeed("status n1/", saying: "The cluster's value of log.slowMs is overridden on node 3.")
            setup.fail("config diff n1/", saying: "its environment overrides the cluster")
            setup.succeed("config unset n1/ log.slowMs", saying: "no value")
            setup.fail("config set n1/ limits.idleMs soon", saying: "must be 0 to 86400000")
            setup.fail("config set n1/ replication.heartbeatMs 9000", saying: "more than twice")
            setup.fail("config set n1/ replication.acks 3", saying: "all writes would stop")
            setup.fail("config set n1/ database.options.innodb_force_recovery 6", code: 2, saying: "read-only")
            setup.fail("config set n1/ tls.ciphers nothing", saying: "nothing was changed")
            setup.fail("config set n1/ database.options.general_log_f 1", saying: "not the full name")
            setup.fail(
                "config set n1/ database.options.div_precision_increment 6",
                saying: "equal on all nodes at every moment"
            )
            setup.fail("config set n1/ events.command reboot", code: 2, saying: "never set remotely")
            // A node applies the rule itself, whatever the client has checked.
            let message = "changes,events.command 99 a reboot".split(separator: ",").map {
                $0.utf8.map { String($0, radix: 16) }.joined()
            }
            setup.fail("console n1/ -e '.config set \(message.joined(separator: ","))'", saying: "never set remotely")
            setup.fail(
                "rotate secret 127.0.0.1:\(setup.port) --tls --user admin --password-file password",
                saying: "an account may not"
            )
            setup.succeed("config get n1/", saying: "no values")

            try setup.machines.succeed("cp n2.json good.json; echo x >> n2.json")
            setup.fail("console n2/ -e .reload", saying: "not reloaded")
            try waitUntil("status shows it") {
                setup.machines.shell("ddbnode status n1/").output.contains("The last reload was refused on node 2.")
            }
            setup.fail("doctor n1/", saying: "Node 2 may not work after a restart")
            setup.fail("config set n1/ limits.idleMs 0", saying: "node 2 refuses: its own configuration has an error")
            try setup.machines.succeed("cp good.json n2.json; ddbnode console n2/ -e .reload")
        }

        private func restartForOptions(_ setup: InitializedNodes) throws {
            let pool = "database.options.innodb_buffer_pool_size"
            setup.succeed("config set n1/ \(pool) 1000T --force", saying: "A restart is needed on nodes 1, 2 and 3")
            setup.fail("restart n1/ --rolling --yes", saying: "is withdrawn.\nThe remaining steps (3) were not run.")
            #expect(!setup.machines.log("n3").contains("msg=stopping"))
            setup.succeed("config get n1/ \(pool)", saying: "128M")

            setup.machines.kill("n3")
            setup.succeed("config set n1/ \(pool) 160M", saying: "The change reaches node 3")
            setup.succeed("config set n1/ database.options.back_log 77", saying: "A restart is needed on nodes 1 and 2")
            setup.fail("rotate secret n1/", saying: "start or remove node 3")
            try setup.start(3)
            try waitUntil("node 3 has caught up by itself", within: 90) { setup.poolMiB(3) == "160" }
            try setup.machines.waitUntilHealthy("n1/")
            setup.succeed("status n1/", saying: "A restart is pending on nodes 1 and 2 for database.options.back_log")
            setup.succeed("restart n1/ --rolling --yes", saying: "Done.")
            #expect([1, 2, 3].map(setup.poolMiB) == ["160", "160", "160"])
            setup.succeed("config diff n1/", saying: "the same configuration")
        }

        private func enableBackups(_ setup: InitializedNodes) throws {
            let root = setup.machines.root
            setup.fail("backup enable n1/ --repository \(root)/password/x", saying: "Node 3: the repository")
            setup.fail("backup enable n1/ --repository \(root)/n2/backups", saying: "in its data directory")
            setup.fail(
                "backup enable n1/ --repository \(root)/backups --key-file backups/key",
                code: 2,
                saying: "that it protects"
            )
            setup.succeed(
                "backup enable n1/ --repository \(root)/backups --key-file key --keep 3d",
                saying: "Backups are on."
            )
            try setup.machines.succeed(
                """
                cmp key n1/backup.key && cmp key n3/backup.key && [ \"$(ls backups)\" = \
                'cluster-ddb\nddbnode-repository' ]
                """
            )
            setup.machines.expect(
                "DDBNODE_CONFIG=n2.json ddbnode backup list",
                exitsWith: 0,
                saying: "Its last drill was at"
            )
            setup.fail("backup list --repository backups", saying: "is encrypted")
            setup.fail("backup enable n1/ --repository \(root)/backups --key-file n1.secret", saying: "has another key")
            try setup.machines.succeed("mv n3/backup.key away")
            setup.fail("doctor n1/", saying: "Node 3 cannot make backups")
            setup.succeed("backup enable n2/ --repository \(root)/backups --key-file key", saying: "Backups are on.")
            setup.succeed("doctor n1/", saying: "No problem")
        }

        private func rotate(_ setup: InitializedNodes) throws {
            let machines = setup.machines
            let address = "127.0.0.2:\(setup.port)"
            let certificate = "openssl s_client -connect 127.0.0.3:\(setup.port) </dev/null 2>/dev/null | openssl x509"
            try machines.succeed(
                """
                cp -p n1.secret old.secret; cp g/gateway.key old.key; ddbnode status \(address) --secret-file \
                old.secret
                """
            )
            setup.fail("rotate secret n3/ --new-secret-file old.secret", saying: "has the cluster's current secret")
            // The message is a secret of 18 bytes, in Base64 and then in hexadecimal.
            setup.succeed("console n2/ -e '.rotate accept \(String(repeating: "51554642", count: 6))'", saying: "")
            setup.fail("doctor n1/", saying: "Node 2 accepts more than one secret")
            setup.succeed("rotate secret n3/", saying: "The cluster has a new secret.")
            try machines.succeed(
                "cmp n1.secret n3.secret && ! cmp -s n1.secret old.secret && ! cmp -s g/gateway.key old.key"
            )
            #expect(machines.shell("ddbnode status \(address) --secret-file old.secret").code >= 2)
            setup.succeed("status \(address) --secret-file n2.secret", saying: "healthy")
            let before = try machines.succeed(certificate)
            setup.succeed("rotate certificates n1/", saying: "Node 3 has a new key")
            #expect(
                try machines.succeed(certificate) != before
                    && machines.succeed(certificate) == machines.succeed("cat n3/certificate.pem")
            )
        }

        private func replaceNode(_ setup: InitializedNodes) throws {
            try setup.join(4)
            try waitUntil("it votes", within: 120) {
                setup.machines.shell("ddbnode switchover n1/ --to 4 --dry-run").code == 0
            }
            setup.succeed("switchover n1/ --to 4 --yes", saying: "Node 4 is master")
            setup.succeed("remove n1/ 2 --yes", saying: "Done.")
            #expect(setup.poolMiB(4) == "160" && !setup.machines.log("n4").contains("msg=stopping"))
            setup.succeed("backup create n1/", saying: "is complete")
            func baseCount() -> Int { setup.machines.log("n4").ranges(of: "a base backup is complete").count }
            let before = baseCount()
            setup.succeed("config set n1/ backup.keep 90d", saying: "in effect")
            try waitUntil("a base backup records the retention", within: 60) { baseCount() > before }
            setup.succeed("config unset n1/ backup.repository", saying: "in effect on nodes 1, 3 and 4")
            setup.fail("backup create n1/", saying: "has no backups")

            setup.succeed(
                "init \(setup.options(5)) --restore --repository backups --key-file key",
                saying: "was restored"
            )
            try setup.start(5)
            try waitUntil("it archives", within: 90) {
                setup.machines.shell("ddbnode status n5/").output.contains("Backups can restore")
            }
            setup.succeed("config get n5/ backup.keep", saying: "90d")
            setup.succeed("config unset n5/ backup.repository", saying: "in effect on node 1")
            setup.fail("backup create n5/", saying: "has no backups")
        }
    }
}

extension LongTier {
    @Suite struct WithdrawalTests {
        @Test func `a value is withdrawn if the restarted node starts but does not work`() throws {
            try Machines.run { machines in
                let setup = InitializedNodes(machines: machines)
                try setup.initialize()
                try setup.join(2)
                try setup.join(3)
                try machines.waitUntilHealthy("n1/")
                let client = "mariadb --no-defaults -h127.0.0.1 -P\(setup.sqlPort) -uadmin -psecret"
                try machines.succeed("\(client) -e 'CREATE DATABASE d; CREATE TABLE d.t (i INT PRIMARY KEY)'")
                let inserts =
                    """
                    for i in $(seq 3000); do [ -e stop ] && break; echo \"INSERT INTO d.t VALUES ($i);\"; sleep 0.05; \
                    done
                    """
                let writer = Background { [root = machines.root] in
                    Processes.shell("cd \(root); (\(inserts)) | \(client) 2>&1").output
                }
                defer { machines.shell("touch stop") }
                try waitUntil("it writes") {
                    machines.shell("\(client) -Ne 'SELECT 1 FROM d.t LIMIT 1'").output.hasPrefix("1")
                }

                // With this option in its own file, the node starts and cannot apply a write.
                try machines.succeed(
                    #"sed -i 's/^    "database": {/& "options": {"innodb_force_recovery": "6"},/' n2.json"#
                )
                setup.succeed("config set n1/ database.options.back_log 77", saying: "A restart is needed")
                setup.fail(
                    "restart n1/ --rolling --yes --timeout 15",
                    saying: "back_log=77 is withdrawn. Node 2 still does not work"
                )
                setup.succeed("config get n1/", saying: "no values")
                #expect(!machines.log("n3").contains("msg=stopping"))
                try machines.succeed("touch stop")
                #expect(try writer.value() == "")
            }
        }
    }
}
