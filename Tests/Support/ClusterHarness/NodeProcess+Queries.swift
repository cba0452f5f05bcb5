package import ClusterModel

/// Requests for the programs that must go on when a node does not answer.
extension NodeProcess {
    /// The reply to `.role`.
    package struct Standing {
        package let id: Int
        package let isMaster: Bool
        package let epoch: Int
        package let master: String
    }

    /// Creates node `number` of a cluster whose first node is the master, with an empty data directory.
    package convenience init(
        _ number: Int,
        at address: NodeAddress,
        in work: String,
        ddbnode: String,
        through command: [String]
    ) throws(Failure) {
        try self.init(
            name: "node\(number)",
            number: number,
            at: address,
            in: work,
            binary: ddbnode,
            role: "master",
            master: nil,
            settings: [:]
        )
        through = command
        try Files.makeDirectory(data)
    }

    /// - Parameters:
    ///   - id: nil lets the master choose one.
    ///   - master: nil makes this node the first master.
    package func configure(id: Int?, master: NodeAddress?, _ settings: [String: String]) {
        role = master == nil ? "master" : "slave"
        self.master = master
        self.settings = settings
        self.settings["id"] = id.map { "\($0)" }
    }

    /// Returns nil if the request fails.
    package func ask(_ request: String, secondsMax: Int = 2) -> Reply? {
        guard let client = try? Client(address, secondsMax: secondsMax), let reply = try? client.run(request),
            reply.error == nil
        else { return nil }
        return reply
    }

    package func statusField(_ name: String) -> String? { ask(".status")?.rows.first { $0.first == name }?.last ?? nil }
    package var health: String? { statusField("health") }

    package var standing: Standing? {
        guard let fields = ask(".role")?.fields, let epoch = Int(fields["epoch"] ?? ""),
            let id = Int(fields["node"] ?? "")
        else { return nil }
        return Standing(id: id, isMaster: fields["role"] == "master", epoch: epoch, master: fields["master"] ?? "-")
    }
}

extension [NodeProcess] {
    /// Starts the nodes as one cluster with the first as master, and waits until all of them serve.
    package func launchCluster(_ settings: [String: String]) throws(Failure) {
        for node in self {
            node.configure(id: node.number, master: node === first ? nil : first?.address, settings)
            try node.launch()
        }
        let problem = try wait(milliseconds: 90_000) {
            if let end = lazy.compactMap(\.end).first { return end }
            let working =
                first?.ask(".nodes")?.rows.count { $0.count > 3 && MemberState(name: $0[3] ?? "").isWorking } ?? 0
            guard working == count else { return "the master knows \(working) working nodes" }
            return first { $0.ask("SELECT 1") == nil }.map { "\($0.name) does not serve" }
        }
        if let problem { throw Failure("the cluster did not start within 90 s: \(problem)") }
    }
}
