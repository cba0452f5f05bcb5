import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Foundation
import MariaDBConnector
import NodeConfig
import PeerProtocol
import PeerTransport
import Replication
import ReplicationLog
import TableChecksums
import Telemetry
import Testing

/// The wire and disk formats of each release. `ReleasedInterfaces` in the cluster tier checks what needs a running node.
@Suite struct ReleasedFormatTests {
    private static let golden = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Golden")

    private static let releases = ["0543cd3", "a461fd2", "e8fe27b"]

    /// Returns the lines of the releases that have such a file.
    private func lines(_ name: String, of releases: [String] = ["0543cd3", "a461fd2"]) throws -> [[String]] {
        let text = try releases.map { try String(contentsOf: Self.golden.appending(path: "\($0)/\(name)"), encoding: .utf8) }.joined()
        return text.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
    }

    private func bytes(_ name: String, of releases: [String] = ["0543cd3", "a461fd2"]) throws -> [String: [UInt8]] {
        Dictionary(uniqueKeysWithValues: try lines(name, of: releases).map { ($0[0], $0[1].matches(of: /../).compactMap { UInt8($0.0, radix: 16) }) })
    }

    private func frames() throws -> [String: Frame] {
        let (one, two) = (try #require(NodeID(rawValue: 1)), try #require(NodeID(rawValue: 2)))
        let (early, late) = (Position(GTID("0-1-5")), Position(GTID("0-258-9")))
        let (nonce, proof) = ([UInt8](repeating: 7, count: 32), [UInt8](repeating: 9, count: 32))
        let node = NodeStatus(id: two, role: .slave, address: "h:7002", state: .streaming, received: late, applied: early, lagMs: 6, lastSeenMs: nil)
        let challenge = Frame.Challenge(
            cluster: "ddb", master: one, epoch: Epoch(rawValue: 2), secured: true, nonce: nonce + String(repeating: "a", count: 32).utf8)
        var profile = NodeProfile(layout: ["innodb_page_size": "16384"], problem: "A disk is low.", clusterVersion: ProtocolVersion(2))
        profile.version = ProtocolVersion(2)
        return [
            "profile": .profile(profile),
            "challenge": .challenge(challenge),
            "hello": .hello(.init(cluster: "ddb", uuid: String(repeating: "b", count: 32), id: 2, address: "h:7002", nonce: nonce, proof: proof)),
            "welcome": .welcome(.init(id: two, proof: proof)), "refused": .refused(LinkRefusal(.notMaster, "no", master: "h:7001")),
            "resume": .resume([early, late].compactMap(\.gtid)), "events": .events([1, 2, 3]), "gone": .gone("purged"),
            "heartbeat": .heartbeat(.init(position: late, committed: .upTo(early), number: 3, clockMs: 4, nodes: [node])),
            "ack": .ack(.init(received: late, applied: early, state: .streaming, heartbeat: 3, members: "2.7", taken: 8)),
            "packedEvents": .packedEvents(count: 9, [1, 2, 3]), "committed": .committed(.all), "snapshotWanted": .snapshotWanted(.physical),
            "logicalSnapshotWanted": .snapshotWanted(.logical), "snapshotQueued": .snapshotQueued(ahead: 1),
            "snapshotData": .snapshotData([1, 2, 3]),
            "snapshotDone": .snapshotDone(.init(bytes: 3, digest: Array(proof.prefix(16)), position: early)), "readIndex": .readIndex(3),
            "readAnswer": .readAnswer(3, early, refusal: ""), "ask": .ask(["a", nil]), "response": .response([["a", nil]]),
            "requestFailed": .requestFailed(["busy"]), "resumeAt": .resumeAt(.start), "members": .members("stamp 2.7\n"),
            "moreEvents": .moreEvents([1, 2, 3]), "packedMoreEvents": .packedEvents(count: 9, isMore: true, [1, 2, 3]),
        ]
    }

    private func decode(_ bytes: [UInt8]) throws -> Frame? {
        var reader = FrameReader()
        bytes.withUnsafeBytes { reader.append($0) }
        return try reader.next()
    }

    @Test func `every frame is read and written as it was released`() throws {
        let (golden, frames) = (try bytes("frames.txt"), try frames())
        #expect(Set(golden.keys) == Set(frames.keys))
        for (name, frame) in frames {
            var encoded: [UInt8] = []
            frame.encode(into: &encoded)
            #expect(encoded == golden[name], "\(name)")
            #expect(try decode(golden[name] ?? []) == frame, "\(name)")
        }
    }

    @Test func `an ack of 92cd3bd is refused by naming the release`() throws {
        var ack = Array(try #require(try bytes("frames.txt")["ack"]).dropLast(8))
        ack[0] -= 8
        let refusal = #expect(throws: LinkRefusal.self) { try decode(ack) }
        #expect(refusal?.explanation.contains("older than 0543cd3") == true)
    }

    @Test(arguments: [false, true]) func `a master sends profiles only to a slave that states version 2`(isNew: Bool) throws {
        let identity = LinkIdentity(cluster: "ddb", uuid: "a", prove: nil, equal: ==)
        let (random, one) = ([UInt8](repeating: 7, count: 32), try #require(NodeID(rawValue: 1)))
        var link = SenderMachine(identity, master: one, epoch: .first, nonce: random, timeoutMs: 1000, nowMs: 0)
        let hello = Frame.Hello(cluster: "ddb", uuid: "b", id: 0, address: "h:1", nonce: isNew ? Frame.Hello.nonce(random) : random, proof: [])
        #expect(link.received(.hello(hello), nowMs: 0) == (isNew ? [.send(.profile(NodeProfile()))] : [.admit(hello)]))
        if isNew { #expect(link.received(.profile(NodeProfile()), nowMs: 0) == [.admit(hello)]) }
        _ = link.admitted(try #require(NodeID(rawValue: 2)))
        let changed = NodeProfile(problem: "A disk is low.")
        #expect(link.profileChanged(to: changed) == (isNew ? [.send(.profile(changed))] : []))
        #expect(link.profileChanged(to: changed) == [])
    }

    @Test func `every peer request is understood and written the same way`() throws {
        for line in try lines("requests.txt", of: Self.releases) {
            let fields: [String?] = line.dropFirst().map { $0 == "NULL" ? nil : $0 == "EMPTY" ? "" : $0 }
            let written: [String?]? = line[0].hasSuffix("-reply") ? ElectionReply(fields)?.fields : PeerRequest(fields)?.fields
            #expect(written == fields, "\(line)")
        }
    }

    @Test func `every forwarded request is understood and written the same way`() throws {
        #expect(ForwardingVersion.text.rawValue == 5)
        for (name, packed) in try bytes("forwarded-requests.txt") {
            #expect(ForwardedRequest(releasedBody: packed)?.releasedBody == packed, "\(name)")
        }
    }

    @Test func `the session report of a461fd2 is read and written as it was released`() throws {
        let part = try #require(try bytes("forwarded-replies.txt", of: ["a461fd2"])["sessionState"])
        guard case .sessionState(let report)? = part.withUnsafeBytes({ ForwardedReply($0, .text) }) else { throw CancellationError() }
        var (written, sequence) = ([UInt8](), UInt8(0))
        ForwardedReply.sessionState(report).encode(.text, sequence: &sequence, into: &written)
        #expect(Array(written.dropFirst(4)) == part)
    }

    @Test func `the forwarded frames of e8fe27b are read and written as they were released`() throws {
        for (name, frame) in try bytes("forwarded-frames.txt", of: ["e8fe27b"]) {
            var written = [UInt8]()
            let request = try #require(frame.withUnsafeBytes { ForwardedRequest($0) }, "\(name)")
            request.encode(.frames, into: &written)
            #expect(Array(written.dropFirst(4)) == frame, "\(name)")
            #expect(name == "query" || "\(request)".hasPrefix(name), "\(name)")
        }
        for (name, frame) in try bytes("forwarded-replies.txt", of: ["e8fe27b"]) {
            var (written, sequence) = ([UInt8](), UInt8(0))
            frame.withUnsafeBytes {
                let reply = ForwardedReply($0, .frames)
                reply?.encode(.frames, sequence: &sequence, into: &written)
                #expect(reply.map { "\($0)" }?.hasPrefix(name) == true, "\(name)")
            }
            #expect(Array(written.dropFirst(4)) == frame, "\(name)")
        }
    }

    @Test func `every message of a gateway's link is understood and written the same way`() throws {
        for line in try lines("gateway-messages.txt", of: ["e8fe27b"]) {
            let payload = line.map { $0 == "EMPTY" ? [] : Array($0.utf8) }.flatMap { [UInt8($0.count)] + $0 }
            var written = [UInt8]()
            payload.withUnsafeBytes { GatewayMessage($0) }?.encode(into: &written)
            #expect(Array(written.dropFirst(4)) == payload, "\(line)")
        }
    }

    @Test func `the cluster's configuration opens whole`() throws {
        let data = Self.golden.appending(path: "e8fe27b/data")
        let configuration = try ConfigurationFile(in: data.path).read()
        #expect(configuration["limits.statementMs"] == "30000" && configuration["database.options.innodb_log_buffer_size"] == "32M")
        let stored = try String(contentsOf: data.appending(path: "cluster.config"), encoding: .utf8)
        #expect(configuration.text == String(stored.drop { $0 != "\n" }.dropFirst()))
    }

    @Test func `every configuration key exists`() throws {
        #expect(Set(try lines("keys.txt", of: Self.releases).map { $0[0] }).subtracting(SettingKey.all.map(\.path)) == [])
    }

    @Test(arguments: [("0543cd3", "0-258-8", "0-258-9"), ("a461fd2", "0-258-7", "0-258-8"), ("e8fe27b", "0-258-10", "0-258-11")])
    @LoopActor func `a slave's state, members and journal open whole`(release: String, start: String, end: String) throws {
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
        let members = try Membership(path: copy.path + "/members", own: NodeIdentity(id: state.id, uuid: state.uuid, isWitness: false))
        #expect(members.text == (try stored("members")))
        #expect(members.configuration.voters.count == 3)
        let (_, index) = try JournalFiles.open(directory: copy.path + "/journal", segmentBytes: 1 << 20, isMarked: true)
        #expect(index.startsAfter == Position(GTID(start)))
        #expect(index.lastPosition == Position(GTID(end)))
    }
}
