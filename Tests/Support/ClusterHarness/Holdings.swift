/// What a node and its database hold open.
package struct Holdings: CustomStringConvertible {
    package let descriptors: Int
    package let threads: Int
    package let connections: Int

    /// Nil where the node or its database can't tell.
    package init?(_ node: NodeProcess) {
        let asked = "SELECT COUNT(*) FROM information_schema.processlist WHERE command <> 'Daemon'"
        guard let pid = node.runningPID,
            let connections = (node.ask(asked)?.rows.first?.first ?? nil).flatMap({ Int($0) })
        else { return nil }
        descriptors = Files.names(in: "/proc/\(pid)/fd").count
        threads = Files.names(in: "/proc/\(pid)/task").count
        self.connections = connections
    }

    package var description: String {
        "\(descriptors) descriptors, \(threads) threads, \(connections) database connections"
    }

    /// No more than before, but for so many that come and go with clients.
    package func isBack(to before: Holdings, within spare: Int) -> Bool {
        descriptors <= before.descriptors + spare && threads <= before.threads + spare
            && connections <= before.connections + spare
    }
}
