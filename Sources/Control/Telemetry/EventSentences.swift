/// Turns audit events into sentences for people. Event names are stored and matched by hooks, so they never change,
/// whereas these sentences may.
package enum EventSentences {
    /// In a template, `{key}` stands for a detail, and `{key_ms}` is shown in seconds. A part in brackets is left out
    /// if its detail is `-`.
    package static let templates: [String: String] = [
        "ready": "The node is ready as {role} at {address}.",
        "stopping": "The node is stopping because of {why}.",
        "serving again": "The node serves clients again after {after_ms}.",
        "joined the cluster": "The node joined the cluster with ID {id}.",
        "receiving from the master": "The node replicates from the master at {master}.",
        "serving as master": "The node serves as master after a takeover of {took_ms}.",
        "changing the master": "A switchover to node {to} has begun.",
        "no longer master": "The node is no longer master, because {why}.",
        "made master by an operator without the others":
            "An operator made the node master without node {without}. Its log ends at {keeps}.",
        "handing over to a node whose database works": "The master hands over to node {to}, because {why}.",
        "handing over to a node that has applied the log":
            "The elected node hands over to node {to}, which has applied the log already.",
        "handing the log over to a node that may be master":
            "The node has failover.mode manual, and hands its log over to node {to}.",
        "this node gives way to the other side of a forced promotion":
            "After a forced promotion, the node gives way to the side of node {node}.",
        "acknowledged writes are cut off":
            "Writes after {after} that may have been acknowledged are cut off, because {why}.",
        "the cut-off writes were acknowledged": "An operator acknowledged that the writes after {after} were cut off.",
        "the import has a new phase": "The import is now in the phase {phase}.",
        "a base backup is complete": "A base backup at {position} is complete.",
        "the archive starts a new history": "The archive starts a new history, because {why}.",
        "a backup job has ended": "The backup job {job} has ended: {result}.",
        "failover is paused": "Automatic failover is paused.",
        "failover is resumed": "Automatic failover is resumed.",
        "too few nodes are within reach: writes are refused":
            "Writes are refused, because they need {needed} nodes and only {reachable} can be reached.",
        "enough nodes are within reach again":
            "Writes work again after {without_writes_ms}, because enough nodes can be reached.",
        "a node votes from now on": "Node {node} at {address} has become a voter.",
        "a node has given up its vote": "Node {node} at {address} has given up its vote.",
        "another value of replication.acks is in force": "The value {acks} of replication.acks is in force.",
        "this master lacks transactions that it has sent":
            "The master has lost transactions that it had sent to node {node}, and refuses writes.",
        "a copy of a node runs elsewhere":
            "A copy of the data directory of node {node} runs at {address}, and takes no part in the cluster.",
        "this node is a copy": "This node takes no part in the cluster, because {why}.",
        "handing over to a node with the former master's series of MariaDB":
            "The elected node hands over to node {to}, which has MariaDB {series}.",
        "handing over to a node with the older series of MariaDB":
            "The master hands over to node {to}, which has the older MariaDB.",
        "upgrading the database's files": "The node upgrades its database's files to MariaDB {to}.",
        "handing over to the preferred site":
            "The master hands over to node {to}, which is in the preferred site {site}.",
        "the node did not start with the cluster's values":
            "The node did not start with the new value of {keys}, and uses the former: {why}.",
        "a node was removed from the cluster": "Node {node} at {address} was removed from the cluster.",
        "a switchover has cut running work": "The switchover has cut {work}.",
        "a node took the place of another, whose data folder is gone":
            "Node {node} replaced node {gone}, which had lost its data directory.",
        "two clusters have this name": "Two clusters have the same name: {why}.",
        "an operator's command": "The command \"{command}\" was sent by {by}. The answer was: {answer}.",
        "configuration reloaded":
            "The node reloaded its configuration[, and changed {changed}].[ A restart will change {need_restart}.]",
        "a gateway has received a key": "A gateway has received the key {key}.",
        "a gateway has vanished": "The {gateway} has vanished.",
        "a gateway is back": "The {gateway} is back.",
        "a gateway has stopped": "The {gateway} has stopped in order.",
        "the cluster's secret was changed": "The cluster's secret was changed.",
        "the certificate was changed": "The node has a new certificate, which expires in {days_left} days.",
        "a client was disconnected whose certificate counts no more":
            "A client was disconnected, because its certificate is no longer trusted: {who}.",
        "a setting of the database was changed": "A global variable was set by {by}: {what}.",
        "database died": "The database stopped unexpectedly: it {how}.",
        "the database can't do its work": "The node is unhealthy: {why}.",
        "the database does its work again": "The database works again.",
        "the database was changed behind the node's back":
            "The node restored settings that were changed directly in the database: {set_right}.",
        "a transaction blocks others": "Statements have waited for {who} for five seconds. It is {what}.",
        "a transaction that blocked DDL was ended":
            "The node ended {who}, which blocked a schema change. It was {what}.",
        "a table is unreadable": "The table {table} is unreadable (error {error_number}).",
        "readers that blocked replication were ended":
            "The node ended the connections {connections}, which blocked replication.",
        "taking a snapshot": "The node is taking a snapshot ({why}).",
        "the snapshot is in use": "The node runs on a snapshot of position {position}, which took {took_ms}.",
        "there is no snapshot to be had": "The node could not get a snapshot: {why}.",
        "a rebuild of this slave begins": "A rebuild has begun ({why}).",
        "a rebuild did not help this slave's database": "A rebuild did not repair the database: {why}.",
        "this node's database parted from the cluster; it is built again from a snapshot":
            "The database diverged and is being rebuilt: {why}.",
        """
        the journal is damaged: it ends before the damage now, and what came behind is fetched again from another node
        """:
            "The journal file {file} is damaged. The node fetches the lost part again.",
        "verified": "A verification finished in {took_ms}: {result}.",
        "a difference was found": "{what}",
        "a table has another shape than the master's rows": "The node has stopped applying, because {what}.",
        "the archive may differ from the master":
            "Restores may fail or be wrong until the next base backup, because {why}.",
        "the nodes differ no more": "All nodes hold the same data again.",
    ]

    /// An event without a template is described by its name.
    static func sentence(for event: String, _ details: [String: String]) -> String {
        let text = templates[event].map { filled($0, with: details) } ?? event
        return text.prefix(1).uppercased() + text.dropFirst() + (text.hasSuffix(".") ? "" : ".")
    }

    private static func filled(_ template: String, with details: [String: String]) -> String {
        func isMissing(_ name: Substring) -> Bool { [nil, "-"].contains(details[String(name)]) }
        return template.replacing(/\[([^{]*\{(\w+)\}[^\]]*)\]/) { isMissing($0.2) ? "" : $0.1 }.split(
            omittingEmptySubsequences: false
        ) {
            $0 == "{" || $0 == "}"
        }.enumerated().map { index, part in
            guard index % 2 == 1 else { return String(part) }
            let value = details[String(part)] ?? "-"
            if part == "to" { return value.replacing("@", with: " at ") }
            return part.hasSuffix("_ms")
                ? Int(value).map { "\($0 / 1000).\(abs($0 % 1000) / 100) s" } ?? "an unknown time" : value
        }.joined()
    }
}
