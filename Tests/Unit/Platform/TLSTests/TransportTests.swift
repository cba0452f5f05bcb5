import EventLoop
import Testing

@testable import TLS

@Suite struct TransportTests {
    private static let key = ClusterKey(secret: Array("a secret of the cluster".utf8))
    private static let other = ClusterKey(secret: Array("the secret of another".utf8))

    /// Two sides, and what is on its way between them.
    private final class Pair {
        let (asking, answering): (any Transport, any Transport)
        var toAnswering: [UInt8] = []
        var toAsking: [UInt8] = []
        /// Bytes that came out at either side.
        var heardByAnswering: [UInt8] = []
        var heardByAsking: [UInt8] = []
        private let room = UnsafeMutableRawBufferPointer.allocate(byteCount: 200_000, alignment: 1)

        convenience init(_ keys: [ClusterKey], _ accepted: [ClusterKey]) throws {
            let asking = try TLSContext.forOutgoingToNodes(keys).makeTransport()
            try self.init(
                asking,
                try TLSContext.forIncoming(
                    ClientTLS(identity: TLSIdentity.generate("node", .server(["localhost"]))),
                    accepted
                ).makeTransport()
            )
        }

        init(_ asking: any Transport, _ answering: any Transport) throws {
            self.asking = asking
            self.answering = answering
            try asking.beginHandshake(into: &toAnswering)
        }

        deinit { room.deallocate() }

        /// Until nobody has anything to say; `change` has its hands on every byte.
        func talk(_ change: (inout [UInt8]) -> Void = { _ in }) throws {
            while !toAnswering.isEmpty || !toAsking.isEmpty {
                try pass(&toAnswering, to: answering, &toAsking, &heardByAnswering, change)
                try pass(&toAsking, to: asking, &toAnswering, &heardByAsking, change)
            }
        }

        private func pass(
            _ bytes: inout [UInt8],
            to side: any Transport,
            _ back: inout [UInt8],
            _ heard: inout [UInt8],
            _ change: (inout [UInt8]) -> Void
        ) throws {
            change(&bytes)
            // In pieces as the network likes them.
            for start in stride(from: 0, to: bytes.count, by: 1000) {
                let opened = try bytes[start..<min(start + 1000, bytes.count)].withUnsafeBytes {
                    try side.decrypt($0, into: room, answering: &back)
                }
                heard += room[..<opened.count]
            }
            bytes = []
        }
    }

    @Test func `nodes that know the secret talk, and nobody who listens understands`() throws {
        // The second is the one before it was changed.
        let pair = try Pair([Self.key], [Self.other, Self.key])
        try pair.talk()
        #expect(pair.asking.isHandshakeComplete && pair.answering.isHandshakeComplete)
        let words = [UInt8](repeating: 0x61, count: 100_000)
        try pair.asking.encrypt(words, into: &pair.toAnswering)
        #expect(!pair.toAnswering.contains(words.prefix(8)) && pair.toAnswering.count > words.count)
        #expect(pair.toAnswering.split(separator: 0x61).count > 300)
        try pair.talk()
        #expect(pair.heardByAnswering == words)
        try pair.answering.encrypt(words, into: &pair.toAsking)
        try pair.talk()
        #expect(pair.heardByAsking == words)
    }

    @Test func `who does not know the secret is no node`() throws {
        let pair = try Pair([Self.key], [Self.other])
        #expect(throws: TransportError("the other side does not know this cluster's secret")) { try pair.talk() }
    }

    @Test func `a proxy that ends TLS and begins it again is a node to neither side`() throws {
        let towardsAsking = try Pair([Self.key], [])
        #expect(throws: TransportError("the other side does not know this cluster's secret")) {
            try towardsAsking.talk()
        }
        let node = try TLSContext.forIncoming(
            ClientTLS(identity: TLSIdentity.generate("node", .server(["localhost"]))),
            [Self.key]
        )
        let towardsAnswering = try Pair(TLSContext.forOutgoingToServer().makeTransport(), node.makeTransport())
        try towardsAnswering.talk()
        #expect(towardsAnswering.answering.isHandshakeComplete && !towardsAnswering.answering.isPeerClusterNode)
    }

    @Test func `a changed byte is noticed`() throws {
        let pair = try Pair([Self.key], [Self.key])
        try pair.talk()
        try pair.asking.encrypt([1, 2, 3], into: &pair.toAnswering)
        #expect(throws: TransportError.self) { try pair.talk { if !$0.isEmpty { $0[$0.count - 5] ^= 1 } } }
        #expect(pair.heardByAnswering == [])
    }

    @Test func `what was recorded can't be sent again`() throws {
        let first = try Pair([Self.key], [Self.key])
        var recorded = [UInt8]()
        var isAskings = true
        try first.talk {
            if isAskings { recorded += $0 }
            isAskings.toggle()
        }
        let second = try Pair([Self.key], [Self.key])
        try first.asking.encrypt([1, 2, 3], into: &recorded)
        second.toAnswering = recorded
        #expect(throws: TransportError.self) { try second.talk() }
        #expect(second.heardByAnswering == [])
    }

    @Test func `a peer that speaks no TLS is told from one that does`() throws {
        let pair = try Pair([Self.key], [Self.key])
        pair.toAnswering = []
        pair.toAsking = Array("ERR UNKNOWN-STATEMENT 42000 …\n".utf8)
        #expect { try pair.talk() } throws: { "\($0)".contains("speaks no TLS") }
    }

    @Test func `a key that was offered and passed over makes no node of who then comes by something else`() throws {
        let context = try TLSContext.forIncoming(nil, [Self.key])
        let transport = try #require(try context.makeTransport() as? TLSTransport)
        for (identity, isNode) in [(Self.key.pskIdentity, true), (Array("a ticket of its own".utf8), false)] {
            var session: OpaquePointer?
            #expect(TLSTransport.findPSKCallback(transport.ssl, identity, identity.count, &session) == 1)
            #expect(transport.isPeerClusterNode == isNode && (session != nil) == isNode)
        }
    }

    @Test func `who vouches for itself gets in by the name that it has`() throws {
        let own = try TLSIdentity.generate("anna", .authority)
        let names = try #require(try Certificate.parseAll(in: own.certificates).first).names
        #expect(names.subject == names.issuer)
        let tls = try DatabaseTLS(isTrustedByServer: true)
        var server = ClientTLS(identity: tls.serverIdentity)
        server.caCertificates = tls.caCertificates
        let answering = try TLSContext.forIncoming(server, []).makeTransport()
        let agreement = NegotiatedTLS(version: "TLSv1.3", cipher: "TLS_AES_256_GCM_SHA384", certificate: names)
        let pair = try Pair(tls.transport(like: agreement), answering)
        try pair.talk()
        #expect(answering.negotiatedTLS?.certificate == names && answering.negotiatedTLS?.cipher == agreement.cipher)
    }
}
