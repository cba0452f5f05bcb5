import CampaignHarness

/// kill -9 of nodes, whose databases go with them; they are started again on the same folders.
struct Kill: Blow {
    let nodes: [Node]
    var databasesFirst = false

    func strike() {
        for node in nodes {
            if databasesFirst { node.killDatabase() }
            node.kill()
        }
    }

    func end() throws(Failure) { for node in nodes { try node.launch() } }
}

/// kill -9 of a database; its node starts it again.
struct KillDatabase: Blow {
    let node: Node

    func strike() { node.killDatabase() }
}
