import ClusterModel
import Replication
import Testing

/// A stand-in for HMAC: every byte of key and message matters (FNV-1a).
private func digest(_ key: UInt8, _ message: [UInt8]) -> [UInt8] {
    var hash: UInt64 = 0xcbf2_9ce4_8422_2325
    for byte in [key] + message { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
    return withUnsafeBytes(of: hash) { Array($0) }
}

private func identity(key: UInt8? = 7) -> LinkIdentity {
    LinkIdentity(cluster: "ddb", prove: key.map { key in { @Sendable in digest(key, $0) } }, equal: { $0 == $1 })
}

private struct Peers {
    var asker: RPCClientMachine
    var answerer: RPCServerMachine

    init(asker key: UInt8? = 7, answerer other: UInt8? = 7, wanted: UInt32 = 2) throws {
        let hello = Frame.Hello(
            cluster: "ddb",
            uuid: "ab",
            id: 1,
            address: "h:1",
            nonce: Frame.Hello.nonce([UInt8](repeating: 5, count: 32)),
            proof: []
        )
        asker = RPCClientMachine(identity(key: key), wanted: try #require(NodeID(rawValue: wanted)), hello: hello)
        answerer = RPCServerMachine(
            identity(key: other),
            own: try #require(NodeID(rawValue: 2)),
            epoch: .first,
            nonce: [UInt8](repeating: 9, count: 32),
            idleMsMax: 1000,
            nowMs: 0
        )
    }

    /// The asker's answer to the challenge, as the answerer takes it.
    mutating func greet() -> [RPCServerMachine.Action] {
        guard case .send(let challenge) = answerer.initialActions.first,
            case .send(let hello) = asker.received(challenge).first
        else { return [] }
        return answerer.received(hello, nowMs: 0)
    }

    mutating func meet() -> [RPCClientMachine.Action] {
        greet().flatMap { if case .send(let frame) = $0 { asker.received(frame) } else { [RPCClientMachine.Action]() } }
    }
}

@Suite struct PeerLinkTests {
    @Test func `with the secret a request is answered, and the next one too`() throws {
        var peers = try Peers()
        #expect(peers.meet() == [.ready])
        for number in 0..<2 {
            #expect(peers.asker.sendRequest([1]) == [.send(.message([1]))])
            #expect(
                peers.answerer.received(.message([1]), nowMs: number) == [.executeRequest([1])]
            )
            #expect(peers.answerer.sendResponse([7], nowMs: number) == [.send(.message([7]))])
            #expect(peers.asker.received(.message([7])) == [.responseReceived([7])])
        }
    }

    @Test(arguments: [(7, 8), (nil, 7), (7, nil)] as [(UInt8?, UInt8?)])
    func `without the secret nothing is answered`(asker: UInt8?, answerer: UInt8?) throws {
        var peers = try Peers(asker: asker, answerer: answerer)
        #expect(peers.meet() != [.ready])
        let ask = peers.answerer.received(.message([1]), nowMs: 0)
        #expect(!ask.contains(.executeRequest([1])))
    }

    @Test func `a server that announces no features is refused with advice`() throws {
        var peers = try Peers()
        guard case .send(let welcome) = peers.greet().last else {
            Issue.record("no welcome")
            return
        }
        #expect(peers.asker.received(welcome) == [.send(.refused(.earlyRelease)), .close(.earlyRelease)])
    }

    @Test func `a proof for a slave's link opens no connection between peers`() throws {
        var peers = try Peers()
        let hello = Frame.Hello(
            cluster: "ddb",
            uuid: "ab",
            id: 1,
            address: "h:1",
            nonce: Frame.Hello.nonce([UInt8](repeating: 5, count: 32)),
            proof: []
        )
        var slave = ReceiverMachine(identity(), hello: hello, checksum: { crc, _ in crc }, timeoutMs: 1000, nowMs: 0)
        guard case .send(let challenge) = peers.answerer.initialActions.first,
            case .send(let proved) = slave.received(challenge, nowMs: 0).first
        else {
            Issue.record("no greeting")
            return
        }
        #expect(peers.answerer.received(proved, nowMs: 0).count == 2)
        #expect(peers.answerer.received(.message([1]), nowMs: 0) == [])
    }

    @Test func `a node that was not the wanted one reports that, and no protocol error`() throws {
        var peers = try Peers(wanted: 3)
        #expect(peers.greet() == [.close(LinkRefusal(.idTaken, "it was looking for another node at this address"))])
    }

    @Test func `another node than the wanted one is asked nothing`() throws {
        var peers = try Peers(wanted: 3)
        #expect(peers.meet() == [])
        #expect(peers.asker.sendRequest([1]) == [])
    }

    @Test func `a node of another folder under the id that was asked for does not answer for it`() throws {
        for (uuid, answers) in [("old", true), ("new", false), ("", true)] {
            let identity = LinkIdentity(cluster: "ddb", uuid: uuid, prove: nil, equal: { $0 == $1 })
            let two = try #require(NodeID(rawValue: 2))
            let hello = Frame.Hello(
                cluster: "ddb",
                uuid: "ab",
                id: 1,
                address: "h:1",
                nonce: Frame.Hello.nonce([UInt8](repeating: 5, count: 32)),
                proof: []
            )
            var asker = RPCClientMachine(identity, wanted: two, uuid: "old", hello: hello)
            let answerer = RPCServerMachine(
                identity,
                own: two,
                epoch: .first,
                nonce: [UInt8](repeating: 9, count: 32),
                idleMsMax: 1000,
                nowMs: 0
            )
            guard case .send(let challenge) = answerer.initialActions.first else {
                Issue.record("nothing was said")
                return
            }
            let said = asker.received(challenge)
            #expect((said.count == 1) == answers)
            guard !answers else { continue }
            // It hears who looked for whom, with the proof.
            var sought = answerer
            var heard: [RPCServerMachine.Action] = []
            for case .send(let frame) in said { heard += sought.received(frame, nowMs: 0) }
            guard case .close(let refusal) = heard.last else {
                Issue.record("it was not told")
                return
            }
            #expect(refusal.reason == .idTaken && sought.clientHello?.uuid == "ab")
            #expect(asker.received(.welcome(Frame.Welcome(id: two, proof: []))) == [])
        }
    }

    @Test func `a peer that asks nothing is given up, not while its answer is made`() throws {
        var peers = try Peers()
        _ = peers.meet()
        _ = peers.answerer.received(.message([1]), nowMs: 10)
        #expect(peers.answerer.checkIdleTimeout(nowMs: 5000) == [])
        _ = peers.answerer.sendResponse([7], nowMs: 5000)
        #expect(peers.answerer.checkIdleTimeout(nowMs: 5900) == [])
        #expect(peers.answerer.checkIdleTimeout(nowMs: 6001).count == 2)
    }

    @Test(arguments: [Frame.message([]), .message([1, 2]), .features([]), .features(Feature.all)])
    func `requests and answers cross the wire`(frame: Frame) throws {
        var bytes: [UInt8] = []
        frame.encode(into: &bytes)
        var reader = FrameReader()
        bytes.withUnsafeBytes { reader.append($0) }
        #expect(try reader.next() == frame)
        #expect(reader.pendingBytes == 0)
    }
}
