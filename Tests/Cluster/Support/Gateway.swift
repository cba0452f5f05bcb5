import ClusterHarness

extension Machines {
    func startGateway(
        _ name: String = "gateway",
        port: UInt16,
        through node: NodeProcess,
        waitMs: Int? = nil,
        _ variables: [String] = []
    ) throws {
        let arguments = [
            "--role", "gateway", "--master", "127.0.0.1:\(node.port)", "--mysql-listen", "127.0.0.1:\(port)",
            "--http-listen", "off",
        ]
        try start(name, variables + (waitMs.map { ["DDBNODE_FAILOVER_CLIENT_WAIT_MS=\($0)"] } ?? []), arguments)
        try waitUntil("the gateway listens") { (try? Client(port: port)) != nil }
    }
}

/// Opens sessions in the database `d` through a gateway.
struct GatewaySessions {
    let port: UInt16
    var pid: Int32?

    @discardableResult func callAsFunction(_ statements: String...) throws -> Driver {
        let driver = try Driver(socket: nil, port: port, database: "d")
        for sql in statements { try driver.run(sql) }
        return driver
    }
}

extension Cluster {
    /// Runs a cluster of three voters with this schema, and a gateway.
    static func runWithGateway(
        _ schema: [String],
        _ settings: [String: String] = [:],
        _ body: (Cluster, GatewaySessions) throws -> Void
    ) throws {
        try runWithSchema(schema, settings) { cluster in
            try waitUntil("all vote") {
                try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
            }
            try Machines.run { machines in
                var sessions = GatewaySessions(port: Ports.next())
                try machines.startGateway(port: sessions.port, through: cluster.master, waitMs: 30_000)
                sessions.pid = machines.pids["gateway"]
                try body(cluster, sessions)
            }
        }
    }
}
