import ClusterHarness
import Glibc

/// kill -9 of nodes, whose databases go with them; they are started again on the same folders.
struct Kill: Blow {
    let nodes: [NodeProcess]
    var databasesFirst = false

    func strike() {
        for node in nodes {
            if databasesFirst { node.signalDatabase(SIGKILL) }
            node.kill()
        }
    }

    func end() throws(Failure) { for node in nodes { try node.launch() } }
}

/// kill -9 of a database; its node starts it again.
struct KillDatabase: Blow {
    let node: NodeProcess

    func strike() { node.signalDatabase(SIGKILL) }
}
