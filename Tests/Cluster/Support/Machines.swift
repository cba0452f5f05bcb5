import ClusterHarness
import Glibc
import Testing

/// Runs the program's command line in a temporary directory, as a user does on several machines.
final class Machines {
    private let directory: Cluster
    private(set) var pids: [String: pid_t] = [:]

    var root: String { directory.root }

    static func run(_ body: (Machines) throws -> Void) throws {
        let machines = Machines(try Cluster())
        defer {
            for name in machines.pids.keys { machines.kill(name) }
            machines.directory.remove()
        }
        do { try body(machines) } catch {
            print(machines.shell("tail -n 25 *.log").output)
            throw error
        }
    }

    private init(_ directory: Cluster) { self.directory = directory }

    @discardableResult func shell(_ command: String) -> Processes.Ended {
        Processes.shell(
            "cd \(root); ddbnode() { timeout 300 \(Processes.quoted(NodeProcess.binary)) \"$@\"; }; \(command)"
        )
    }

    @discardableResult func succeed(_ command: String, sourceLocation: SourceLocation = #_sourceLocation) throws
        -> String
    {
        let ended = shell(command)
        try #require(ended.code == 0, "\(command)\n\(ended.output)", sourceLocation: sourceLocation)
        return ended.output
    }

    func expect(
        _ command: String,
        exitsWith code: Int32,
        saying text: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let ended = shell(command)
        #expect(
            ended.code == code && ended.output.contains(text),
            "\(command): \(ended.code)\n\(ended.output)",
            sourceLocation: sourceLocation
        )
    }

    func start(_ name: String, _ variables: [String] = [], _ arguments: [String]) throws {
        pids[name] = try Processes.start(
            ["/usr/bin/env", "HOME=\(root)"] + variables + [NodeProcess.binary] + arguments,
            in: root,
            log: "\(root)/\(name).log"
        )
    }

    func log(_ name: String) -> String { Files.text("\(root)/\(name).log") ?? "" }

    /// Returns the exit code.
    @discardableResult func waitForEnd(_ name: String) throws -> Int32 {
        let pid = try #require(pids[name])
        let code = try waitFor("\(name) ends", within: 90) { Processes.ended(pid) }
        pids[name] = nil
        return code
    }

    func kill(_ name: String) {
        guard let pid = pids[name] else { return }
        Glibc.kill(pid, SIGKILL)
        _ = try? waitForEnd(name)
    }

    func waitUntilHealthy(_ node: String) throws {
        try waitUntil("\(node) reports health", within: 120) { shell("ddbnode status \(node)").code == 0 }
    }
}
