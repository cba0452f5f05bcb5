/// The `.help` entry of one command. A test compares the table in `Docs/Commands.md` with these entries.
package struct CommandHelp: Equatable, Sendable {
    /// The command name, including the leading dot.
    package let name: String
    /// The syntax: `<x>` is a placeholder, and `[x]` is optional.
    package let usage: String
    package let summary: String

    private init(_ usage: String, _ what: String) {
        self.name = String(usage.prefix { $0 != " " })
        self.usage = usage
        self.summary = what
    }

    /// All client commands, in the order of `.help`.
    package static let all = [
        CommandHelp(".ping", "Answers pong, with the node's ID and role."),
        CommandHelp(".role", "Shows the node's role, the epoch and the master's address."),
        CommandHelp(".status", "Shows the node's positions, lag, pool and uptime; the last row summarizes its health."),
        CommandHelp(".nodes", "Lists the cluster's nodes as this node sees them."),
        CommandHelp(".format tsv|json", "Sets the reply format of this connection."),
        CommandHelp(".wait <gtid> [<ms>]", "Waits until this node has applied the position."),
        CommandHelp(
            ".verify [<database>[.<table>]]",
            "Compares every node's tables with the master's, online and at one position."
        ),
        CommandHelp(".sql <bytes>", "Sends the given number of bytes, followed by a line break, as one statement."),
        CommandHelp(".reset", "Rolls back and discards the session state."),
        CommandHelp(".auth <user> <password>", "Logs in; the password is the rest of the line."),
        CommandHelp(".consistency local|session|linearizable", "Sets the read consistency of this connection."),
        CommandHelp(".max-staleness <ms>|off", "Limits the age of the data that this connection reads on a slave."),
        CommandHelp(".id <id>", "Gives the next statement's transaction an ID, which makes a retry idempotent."),
        CommandHelp(".outcome <id>", "Shows the outcome of the transaction with this ID."),
        CommandHelp(".remove <node>", "Permanently removes the node with this ID from the cluster."),
        CommandHelp(
            ".vote <node> on|off",
            "Takes the vote from a slave at once, or withdraws that choice. Prefer ddbnode vote."
        ),
        CommandHelp(
            ".switchover [<node>] [force|eventually]",
            "Makes the given node, or the most advanced one, master without losing writes."
        ),
        CommandHelp(
            ".promote [force|site-lost]",
            "Makes this node master after the master has failed; only force and site-lost can lose acknowledged writes."
        ),
        CommandHelp(
            ".rebuild",
            "Starts to replace this slave's database with a snapshot of another node; .status shows the progress."
        ),
        CommandHelp(".shutdown", "Stops this node gracefully, like SIGTERM."),
        CommandHelp(
            ".restart",
            "Stops this node gracefully and starts it again with the current binary and configuration."
        ),
        CommandHelp(".reload", "Reloads the configuration, like SIGHUP, and reports the changed keys."),
        CommandHelp(".pause", "Pauses automatic failover on all nodes until .resume."),
        CommandHelp(".resume", "Resumes automatic failover."),
        CommandHelp(".acknowledge", "Clears the report on all nodes that acknowledged writes were cut off."),
        CommandHelp(".digests", "Lists the statement digests with the highest total time on each node."),
        CommandHelp(".settings", "Lists the global variables that SET GLOBAL has set for the whole cluster."),
        CommandHelp(".sessions", "Lists the client sessions of all nodes, with their statements and waits."),
        CommandHelp(
            ".kill <session> [query]",
            "Ends a session on any node, by its number in .sessions; query ends only its statement."
        ),
        CommandHelp(".events", "Shows this node's last 100 audit log entries."),
        CommandHelp(".cluster", "Shows the cluster's health and the state of every member."),
        CommandHelp(".history", "Lists the recent events of all nodes."),
        CommandHelp(".inspect", "Shows the facts about this node that ddbnode doctor judges."),
        CommandHelp(
            ".token create <seconds> [gateway]|list|revoke <id>|revoke-key <id>",
            "Creates, lists or revokes this node's join tokens, or revokes a gateway's key on the master."
        ),
        CommandHelp(
            ".import <action> [<message>]",
            "Serves ddbnode import of earlier releases; .import status shows the import on the master."
        ),
        CommandHelp(".backup <action> [<message>]", "Serves the backup commands of earlier releases."),
        CommandHelp(
            ".config <action> [<message>]",
            "Serves ddbnode config of earlier releases; .config get shows this node's settings."
        ),
        CommandHelp(
            ".rotate <action> [<message>]",
            "Serves ddbnode rotate of earlier releases; .rotate certificate renews this node's certificate."
        ),
        CommandHelp(".control <json>", "Serves ddbnode config, backup, import and rotate."),
        CommandHelp(".reach <host:port>", "Tries to connect from this node to an address, for ddbnode join."),
        CommandHelp(".on <node> <command>", "Runs an operator's command on another member."),
        CommandHelp(".whoami", "Shows the session's account, how it authenticated, and whether it is an operator."),
        CommandHelp(".help", "Lists the commands."),
        CommandHelp(".quit", "Closes the connection."),
    ]
}
