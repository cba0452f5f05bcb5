import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// Processes die under load; what was acknowledged stays, once, everywhere.
    @Suite struct CrashTests {
        /// Kills twice, each time after another so many hundred writes, drawn by a seed that the failure names.
        private func run(
            seed: UInt64 = .random(in: 1...9999),
            kill: (Cluster) throws -> Void
        ) throws {
            var draw = seed
            try Cluster.run { cluster in
                let load = try Load(on: cluster.master)
                for _ in 0..<2 {
                    draw = draw &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                    let goal = load.acknowledged + 60 + Int(draw >> 40 % 200)
                    try waitUntil("writes go on (seed \(seed))", within: 60) { load.acknowledged >= goal }
                    try kill(cluster)
                }
                let goal = load.acknowledged + 100
                try waitUntil("writes go on after the kills (seed \(seed))", within: 60) { load.acknowledged >= goal }
                try load.finish(on: cluster)
                try cluster.requireSameEverywhere()
            }
        }

        /// kill -9 of a node must take its database along; started again, it finds its data.
        private func restart(_ node: NodeProcess) throws {
            let database = try #require(node.databasePID)
            node.kill()
            try waitUntil("\(node.name)'s database ends with it") { Processes.isGone(database) }
            try node.launch()
            try node.waitUntilServing()
        }

        /// A database killed alone is started again by its node.
        private func restartDatabase(_ node: NodeProcess) throws {
            let old = try #require(node.databasePID)
            try node.killDatabase()
            try waitUntil("\(node.name) starts its database again") { node.databasePID.map { $0 != old } ?? false }
            try node.waitUntilServing()
        }

        @Test func `a slave's node is killed`() throws { try run { try restart($0.slave(1)) } }
        @Test func `a slave's database is killed`() throws { try run { try restartDatabase($0.slave(1)) } }

        @Test func `a slave starts although a crash has left its replication files incomplete`() throws {
            var damages = [("relay-log.info", "./relay.000099\n4\n\n4\n0\n"), ("master.info", "")]
            try run { cluster in
                let slave = cluster.slave(1)
                let database = try #require(slave.databasePID)
                slave.kill()
                try waitUntil("its database ends with it") { Processes.isGone(database) }
                let (name, text) = damages.removeFirst()
                try Files.write(text, to: "\(slave.data)/mariadb/\(name)")
                try slave.launch()
                try slave.waitUntilServing()
            }
        }

        @Test func `the master's node is killed`() throws { try run { try restart($0.master) } }
        @Test func `the master's database is killed`() throws { try run { try restartDatabase($0.master) } }
    }
}
