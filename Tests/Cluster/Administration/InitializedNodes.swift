import ClusterHarness
import Testing

/// Nodes from `init` and `join`, with an administrator whose password is `secret`.
struct InitializedNodes {
    let machines: Machines
    let port = Ports.next(), sqlPort = Ports.next(), gatewayPort = Ports.next()

    func options(_ id: Int) -> String {
        """
        --listen 127.0.0.\(id):\(port) --mysql-master-listen off --mysql-listen 127.0.0.\(id):\(sqlPort) --http-listen \
        off --config n\(id).json --data n\(id) --memory 512M --no-start
        """
    }

    func start(_ id: Int, _ variables: [String] = []) throws {
        try machines.start("n\(id)", variables, ["--config", "n\(id).json"])
    }

    func initialize() throws {
        try machines.succeed(
            "umask 077; echo secret > password; ddbnode init \(options(1)) --admin-password-file password"
        )
        try start(1)
        try waitUntil("it serves", within: 120) { machines.shell("ddbnode status n1/").code == 1 }
    }

    func join(_ id: Int, _ variables: [String] = []) throws {
        try machines.succeed("ddbnode join $(ddbnode token create n1/ | grep -o 'ddb1:[^ ]*') \(options(id))")
        try start(id, variables)
        try waitUntil("it listens") { machines.log("n\(id)").contains("msg=listening") }
    }

    func poolMiB(_ id: Int) -> String {
        machines.shell(
            """
            ddbnode console n\(id)/ -e .inspect --format tsv | awk '/^variable.innodb_buffer_pool_size/ {printf $2 / \
            1048576}'
            """
        )
        .output
    }

    func succeed(_ command: String, saying text: String, sourceLocation: SourceLocation = #_sourceLocation) {
        machines.expect("ddbnode \(command) </dev/null", exitsWith: 0, saying: text, sourceLocation: sourceLocation)
    }

    func fail(
        _ command: String,
        code: Int32 = 1,
        saying text: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        machines.expect("ddbnode \(command) </dev/null", exitsWith: code, saying: text, sourceLocation: sourceLocation)
    }
}
