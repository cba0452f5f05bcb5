import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import Digests
import EventLoop
import Foundation
import JSONCoding
import MariaDBConnector
import NodeConfig
import PeerProtocol
import PeerTransport
import Replication
import ReplicationLog
import SystemIO
import TableChecksums
import Telemetry
import Testing

/// The wire and disk formats of each release. `ReleasedInterfaces` in the cluster tier checks what needs a running
/// node.
@Suite struct ReleasedFormatTests {
    private static let golden = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Golden")

    private static let releases = ["0543cd3", "a461fd2", "e8fe27b", "205324c"]

    /// Returns the lines of the releases that have such a file.
    private func lines(_ name: String, of releases: [String]) throws -> [[String]] {
        let text = try releases.map {
            try String(contentsOf: Self.golden.appending(path: "\($0)/\(name)"), encoding: .utf8)
        }.joined()
        return text.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
    }

    private func bytes(_ name: String, of releases: [String]) throws -> [String: [UInt8]] {
        Dictionary(
            uniqueKeysWithValues: try lines(name, of: releases).map {
                ($0[0], $0[1].matches(of: /../).compactMap { UInt8($0.0, radix: 16) })
            }
        )
    }

    private func frames() throws -> [String: Frame] {
        let one = try #require(NodeID(rawValue: 1))
        let two = try #require(NodeID(rawValue: 2))
        let early = Position(GTID("0-1-5"))
        let late = Position(GTID("0-258-9"))
        let nonce = [UInt8](repeating: 7, count: 32)
        let proof = [UInt8](repeating: 9, count: 32)
        let node = NodeStatus(
            id: two,
            role: .slave,
            address: "h:7002",
            state: .streaming,
            received: late,
            applied: early,
            lagMs: 6,
            lastSeenMs: nil
        )
        let challenge = Frame.Challenge(
            cluster: "ddb",
            master: one,
            epoch: Epoch(rawValue: 2),
            secured: true,
            nonce: nonce + String(repeating: "a", count: 32).utf8
        )
        var profile = NodeProfile(
            layout: ["innodb_page_size": "16384"],
            problem: "A disk is low.",
            clusterVersion: ProtocolVersion(2)
        )
        profile.version = ProtocolVersion(2)
        return [
            "profile": .profile(profile),
            "challenge": .challenge(challenge),
            "hello": .hello(
                .init(
                    cluster: "ddb",
                    uuid: String(repeating: "b", count: 32),
                    id: 2,
                    address: "h:7002",
                    nonce: nonce,
                    proof: proof
                )
            ),
            "welcome": .welcome(.init(id: two, proof: proof)),
            "refused": .refused(LinkRefusal(.notMaster, "no", master: "h:7001")),
            "resume": .resume([early, late].compactMap(\.gtid)), "events": .events([1, 2, 3]), "gone": .gone("purged"),
            "heartbeat": .heartbeat(
                .init(position: late, committed: .upTo(early), number: 3, clockMs: 4, nodes: [node])
            ),
            "ack": .ack(
                .init(received: late, applied: early, state: .streaming, heartbeat: 3, members: "2.7", taken: 8)
            ),
            "packedEvents": .packedEvents(count: 9, [1, 2, 3]), "committed": .committed(.all),
            "snapshotWanted": .snapshotWanted(.physical), "logicalSnapshotWanted": .snapshotWanted(.logical),
            "snapshotQueued": .snapshotQueued(ahead: 1),
            "snapshotData": .snapshotData([1, 2, 3]),
            "snapshotDone": .snapshotDone(.init(bytes: 3, digest: Array(proof.prefix(16)), position: early)),
            "readIndex": .readIndex(3), "readAnswer": .readAnswer(3, early, refusal: ""),
            "resumeAt": .resumeAt(.start), "members": .members("stamp 2.7\n"), "moreEvents": .moreEvents([1, 2, 3]),
            "packedMoreEvents": .packedEvents(count: 9, isMore: true, [1, 2, 3]),
            "message": .message([1, 2, 3]), "features": .features([.controlMessages, .orderedConfiguration]),
        ]
    }

    private func decode(_ bytes: [UInt8]) throws -> Frame? {
        var reader = FrameReader()
        bytes.withUnsafeBytes { reader.append($0) }
        return try reader.next()
    }

    @Test func `every frame is read and written as it was released`() throws {
        let golden = try bytes("frames.txt", of: ["0543cd3", "a461fd2", "205324c"])
        let frames = try frames()
        let retired = ["ask", "response", "requestFailed"]
        #expect(Set(golden.keys) == Set(frames.keys).union(retired))
        for name in retired { #expect(throws: LinkRefusal.self) { try decode(golden[name] ?? []) } }
        for (name, frame) in frames {
            var encoded: [UInt8] = []
            frame.encode(into: &encoded)
            #expect(encoded == golden[name], "\(name)")
            #expect(try decode(golden[name] ?? []) == frame, "\(name)")
        }
    }

    @Test(arguments: [[], [2, 1], [3, 1], [4, 3]] as [[UInt8]]) func `a node before 0_4_0 is refused with advice`(
        versions: [UInt8]
    ) throws {
        let identity = LinkIdentity(cluster: "ddb", uuid: "a", prove: nil, equal: ==)
        let random = [UInt8](repeating: 7, count: 32)
        let one = try #require(NodeID(rawValue: 1))
        let hello = Frame.Hello(cluster: "ddb", uuid: "b", id: 2, address: "h:1", nonce: random + versions, proof: [])
        var link = SenderMachine(identity, master: one, epoch: .first, nonce: random, timeoutMs: 1000, nowMs: 0)
        var server = RPCServerMachine(identity, own: one, epoch: .first, nonce: random, idleMsMax: 1000, nowMs: 0)
        let answers = ["\(link.received(.hello(hello), nowMs: 0))", "\(server.received(.hello(hello), nowMs: 0))"]
        let isSupported = versions.first == 4
        #expect(answers.allSatisfy { $0.contains("through 0.4.0") != isSupported })
        #expect(answers[1].contains("control-messages") == isSupported, "release 0.4.0 needs that feature")
    }

    @Test(arguments: ["e8fe27b", "205324c"]) func `forwarded frames are read and written as they were released`(
        release: String
    ) throws {
        for (name, frame) in try bytes("forwarded-frames.txt", of: [release]) {
            if name == "identity", release == "e8fe27b" {
                #expect(frame.withUnsafeBytes { ForwardedRequest($0) } == nil, "its level is too old")
                continue
            }
            var written = [UInt8]()
            let request = try #require(frame.withUnsafeBytes { ForwardedRequest($0) }, "\(name)")
            request.encode(into: &written)
            #expect(Array(written.dropFirst(4)) == frame, "\(name)")
            #expect(name == "query" || "\(request)".hasPrefix(name), "\(name)")
        }
        for (name, frame) in try bytes("forwarded-replies.txt", of: [release]) {
            var written = [UInt8]()
            var sequence = UInt8(0)
            frame.withUnsafeBytes {
                let reply = ForwardedReply($0)
                reply?.encode(sequence: &sequence, into: &written)
                #expect(reply.map { "\($0)" }?.hasPrefix(name) == true, "\(name)")
            }
            #expect(Array(written.dropFirst(4)) == frame, "\(name)")
        }
    }

    @Test func `the opening messages of a gateway's link are understood and written the same way`() throws {
        for line in try lines("gateway-messages.txt", of: ["205324c"]) {
            let payload = line.map { $0 == "EMPTY" ? [] : Array($0.utf8) }.flatMap { [UInt8($0.count)] + $0 }
            let message = payload.withUnsafeBytes { GatewayMessage(openingPayload: $0) }?.sanitized
            if case .report(let report)? = message {
                #expect(report.openingPayload == payload, "\(line)")
            } else {
                #expect(message == .revoked && line == ["revoked"], "\(line)")
            }
        }
    }

    @Test func `the cluster's configuration opens whole`() throws {
        let data = Self.golden.appending(path: "e8fe27b/data")
        let configuration = try ConfigurationFile(in: data.path).read()
        #expect(
            configuration["limits.statementMs"] == "30000"
                && configuration["database.options.innodb_log_buffer_size"] == "32M"
        )
        let stored = try String(contentsOf: data.appending(path: "cluster.config"), encoding: .utf8)
        #expect(configuration.entriesText == String(stored.drop { $0 != "\n" }.dropFirst()))

        let directory = try FileTree.createTemporary(prefix: "ddbnode-config")
        defer { try? FileTree.remove(directory) }
        try ConfigurationFile(in: directory).store(configuration)
        #expect(try ConfigurationFile(in: directory).read() == configuration)
        #expect(try String(contentsOfFile: directory + "/cluster.config", encoding: .utf8).contains(#""entries":"#))
    }

    @Test func `a configuration that a master has ordered keeps its stamp and its history`() throws {
        let data = Self.golden.appending(path: "205324c/data")
        let configuration = try ConfigurationFile(in: data.path).read()
        #expect(
            configuration.values == ["limits.statementMs": "30000", "database.options.innodb_log_buffer_size": "32M"]
        )
        #expect(configuration.stamp == ClusterConfiguration.Stamp(epoch: Epoch(rawValue: 2), version: 4))
        #expect(configuration.history.map(\.key) == ["limits.statementMs", "database.options.innodb_log_buffer_size"])

        let directory = try FileTree.createTemporary(prefix: "ddbnode-config")
        defer { try? FileTree.remove(directory) }
        try ConfigurationFile(in: directory).store(configuration)
        #expect(
            try Data(contentsOf: URL(filePath: directory + "/cluster.config"))
                == Data(contentsOf: data.appending(path: "cluster.config"))
        )
    }

    @Test(arguments: ["10", "60", "600", "3600"])
    func `a step of the activity history is read and written as it was released`(level: String) throws {
        let folder = Self.golden.appending(path: "205324c/data/activity/\(level)")
        let name = try #require(try FileIO.entryNames(in: folder.path).first)
        let file = [UInt8](try Data(contentsOf: folder.appending(path: name)))
        let lineEnd = try #require(file.firstIndex(of: 0x0A))
        let count = try #require(Int(String(decoding: file[..<lineEnd], as: UTF8.self)))
        let json = try #require(Compression.inflated(Array(file[(lineEnd + 1)...]), count: count))
        let totals = try #require(JSON.decode(json, as: ActivityTotals.self))
        #expect(JSON.line(totals) == String(decoding: json, as: UTF8.self))
    }

    @Test func `every released control message still has its example`() throws {
        let current = try String(contentsOf: Self.golden.appending(path: "control-messages.txt"), encoding: .utf8)
            .split(separator: "\n")
        let released = try String(
            contentsOf: Self.golden.appending(path: "205324c/control-messages.txt"),
            encoding: .utf8
        ).split(separator: "\n")
        // The examples of announcements list all features of the running release.
        #expect(released.filter { !current.contains($0) && !$0.contains("ordered-configuration") } == [])
    }

    @Test func `every configuration key exists`() throws {
        #expect(
            Set(try lines("keys.txt", of: Self.releases).map { $0[0] }).subtracting(SettingKey.all.map(\.path)) == []
        )
    }

    @Test(arguments: [
        ("0543cd3", "0-258-8", "0-258-9"), ("a461fd2", "0-258-7", "0-258-8"), ("e8fe27b", "0-258-10", "0-258-11"),
        ("205324c", "0-258-14", "0-258-15"),
    ])
    @LoopActor func `a slave's state, members and journal open whole`(release: String, start: String, end: String)
        throws
    {
        let data = Self.golden.appending(path: "\(release)/data")
        let copy = FileManager.default.temporaryDirectory.appending(path: "ddbnode-golden-\(UUID())")
        try FileManager.default.copyItem(at: data, to: copy)
        defer { try? FileManager.default.removeItem(at: copy) }
        func stored(_ name: String) throws -> String {
            String(try String(contentsOf: data.appending(path: name), encoding: .utf8).drop { $0 != "\n" }.dropFirst())
        }
        let state = try #require(try NodeDirectory.readStoredState(in: copy.path)).0
        #expect(state.text == (try stored("node.state")))
        #expect(state.hardState == HardState(epoch: Epoch(rawValue: 2), votedFor: NodeID(rawValue: 2)))
        let members = try Membership(
            path: copy.path + "/members",
            own: NodeIdentity(id: state.id, uuid: state.uuid, isWitness: false)
        )
        #expect(members.text == (try stored("members")))
        #expect(members.memberSet.voters.count == 3)
        let (_, index) = try JournalFiles.open(directory: copy.path + "/journal", segmentBytes: 1 << 20, isMarked: true)
        #expect(index.startsAfter == Position(GTID(start)))
        #expect(index.lastPosition == Position(GTID(end)))
    }
}
