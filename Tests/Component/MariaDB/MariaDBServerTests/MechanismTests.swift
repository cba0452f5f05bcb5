import ClusterModel
import Glibc
import LocalDatabase
import MySQLProtocol
import SystemIO
import Testing

@testable import MariaDBServer
@testable import NodeConfig

struct MechanismTests {
    @Test func `what the node sets of its server no operator can set`() throws {
        let options = PrivateServerOptions(directory: "/d", serverID: 7, role: .slave)
        let names = Arguments.enforcedOptions(options, try ServerPaths(directory: "/d")).map {
            String($0.dropFirst(2).prefix { $0 != "=" }.map { $0 == "-" ? "_" : $0 })
        }
        #expect(names.count > 30)
        // The node starts the scheduler itself if the option asks for it.
        #expect(
            names.filter { OptionRules.refusal(of: DatabaseOption(name: $0, value: "1")) == nil } == ["event_scheduler"]
        )
    }

    @Test func `a program that cannot be run is an error with its reason`() throws {
        let lab = try Lab(below: "log")
        let log = try ServerLog(path: lab.directory)
        #expect(throws: MariaDBServerError.system(trying: "run", path: "/etc", code: EACCES)) {
            try System.start(ProcessCommand("/etc", []), log: log)
        }
    }

    @Test func `the tools that are installed with a configured server come first`() throws {
        let lab = try Lab(below: "prefix")
        let files = "sbin/mariadbd bin/mariadb-backup"
        #expect(
            Lab.shell(
                """
                mkdir -p '\(lab.directory)' && cd '\(lab.directory)' && mkdir bin sbin && touch \(files) && chmod +x \
                \(files)
                """
            ).code == 0
        )
        let programs = MariaDBPrograms(server: lab.directory + "/sbin/mariadbd")
        #expect(try programs.backup() == lab.directory + "/sbin/../bin/mariadb-backup")
        #expect(try programs.mbstream() == MariaDBPrograms(server: nil).mbstream())
    }

    @Test func `restarts wait longer and longer, and a minute of health forgives`() {
        var policy = RestartPolicy()
        policy.becameReady()
        let delays = (0..<8).map { _ in policy.decideAfterExit(healthyMs: 1000) }
        #expect(delays == [200, 400, 800, 1600, 3200, 6400, 10_000, 10_000].map { .restart(inMs: $0) })
        #expect(policy.decideAfterExit(healthyMs: 60_000) == .restart(inMs: 200))
        #expect(policy.failuresInARow == 1)
    }

    @Test func `a server that never was ready is given up after three starts`() {
        var policy = RestartPolicy()
        #expect(
            (0..<3).map { _ in policy.decideAfterExit(healthyMs: 0) } == [
                .restart(inMs: 200), .restart(inMs: 400), .giveUp,
            ]
        )
    }

    @Test func `a greeting tells the version, an error packet none`() {
        #expect(Greeting.version(in: [9, 0, 0, 0, 10, 0x31, 0x30, 0x2E, 0x31, 0, 7, 7]) == "10.1")
        #expect(Greeting.version(in: [0, 0, 0, 0, 10] + "5.5.5-10.11.19-MariaDB".utf8 + [0]) == "10.11.19-MariaDB")
        #expect(Greeting.version(in: [3, 0, 0, 0, 0xFF, 0x10, 0x04]) == nil)
        #expect(Greeting.version(in: [3, 0]) == nil)
    }

    @Test func `a socket directory that others can enter is refused`() throws {
        let lab = try Lab(below: "open")
        #expect(mkdir(lab.directory, 0o755) == 0)
        #expect(
            throws: MariaDBServerError.socketDirectoryUnsafe(path: lab.directory, why: "other users have access to it")
        ) {
            try ServerPaths.verifyPrivate(lab.directory)
        }
        #expect(symlink("/tmp", lab.directory + "/link") == 0)
        #expect(
            throws: MariaDBServerError.socketDirectoryUnsafe(
                path: lab.directory + "/link",
                why: "it is not a directory itself"
            )
        ) {
            try ServerPaths.verifyPrivate(lab.directory + "/link")
        }
    }

    @Test func `a big log is put aside once`() throws {
        let lab = try Lab(below: "log")
        #expect(Lab.shell("truncate -s 17M '\(lab.directory)'").code == 0)
        let log = try ServerLog(path: lab.directory)
        #expect(log.sizeBytes == 0 && access(lab.directory + ".1", F_OK) == 0)
    }
}
