import ClusterHarness

extension NodeProcess {
    /// Settings by which a node has a port of HTTP.
    static let web = ["http": #"{"listen": "127.0.0.1:0"}"#]

    /// Of its last start.
    var webPort: UInt16 {
        logText.matches(of: /HTTP clients" address=127.0.0.1:(\d+)/).last.flatMap { UInt16($0.1) } ?? 0
    }

    /// By curl, with these options; the status is 0 where none came.
    func http(_ path: String, _ options: String = "", scheme: String = "http") -> (status: Int, body: String) {
        let output = Processes.shell(
            """
            cd \(userHome) && curl -sk --noproxy '*' -m 30 -w '%{http_code}' \(options) \
            '\(scheme)://127.0.0.1:\(webPort)\(path)'
            """
        ).output
        return (Int(output.suffix(3)) ?? 0, String(output.dropLast(3)))
    }

    func metric(_ series: String) -> Double? {
        http("/metrics").body.split(separator: "\n").first { $0.hasPrefix("ddbnode_\(series) ") }?.split(separator: " ")
            .last.flatMap { Double($0) }
    }
}
