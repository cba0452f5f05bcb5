import ClusterModel
import Consensus
import NodeCore
import PeerProtocol
import SessionMachine
import TextProtocol

/// The exchange that opens a forwarded session: `.forwarded <slave> <version>`, and one line of text in reply.
enum ForwardingGreeting {
    /// After the greeting, both directions carry frames: MariaDB packets whose first byte is the kind of a
    /// `ForwardedRequest` or a `ForwardedReply`.
    static let version: Int = 6
    private static let versionRefusal: String =
        "the nodes' releases are too far apart to forward writes: " + DDBVersion.upgradeAdvice

    static func line(from slave: NodeID) -> [UInt8] { Array(".forwarded \(slave) \(version)\n".utf8) }

    static func line(fromGateway instance: String) -> [UInt8] {
        Array(".gateway-session \(instance) \(version)\n".utf8)
    }

    /// Returns the gateway, if this node is master and has admitted it under the key of this connection.
    static func admit(_ gateway: AdmittedGateway?, keyID: String?, version: Int, _ node: NodeFacts) throws(ReplyError)
        -> AdmittedGateway
    {
        guard version == Self.version else { throw ReplyError(.badRequest, versionRefusal) }
        guard node.statementRole == .master, let gateway, gateway.keyID == keyID else {
            throw ReplyError(.notMaster, "this node is not the master, or has not admitted this gateway")
        }
        return gateway
    }

    /// Throws the reason why this node does not accept the session, if there is one.
    static func admit(_ slave: NodeID, version: Int, _ node: NodeFacts) throws(ReplyError) {
        guard version == Self.version else { throw ReplyError(.badRequest, versionRefusal) }
        guard node.statementRole == .master else {
            throw ReplyError(.notMaster, "this node is not the master; the master is at \(node.masterDescription)")
        }
        guard node.removedNodeIDs.contains(slave) else { return }
        throw ReplyError(
            .removed,
            "node \(slave) was removed from the cluster; to join again it needs an empty data directory"
        )
    }

    /// The reply has a prefix of the master's data directory UUID, by which the slave checks that it has reached its
    /// own cluster.
    static func acceptanceReply(_ node: NodeFacts) -> [ReplyField] {
        let term: [ReplyField] = node.term.map { [.number("term", $0.rawValue)] } ?? []
        return [
            .text("folder", String(node.uuid.prefix(8))), .number("identity", UInt64(ForwardingLevel.current.rawValue)),
        ] + term
    }

    /// Returns the level that both this node and the master understand, or nil if the master is too old.
    static func level(_ line: [UInt8]) -> ForwardingLevel? {
        guard let masterLevel = field("identity", in: line).flatMap({ UInt8($0) }) else { return .current }
        return ForwardingLevel(peerLevel: masterLevel)
    }

    static func term(_ line: [UInt8]) -> MasterTerm? {
        field("term", in: line).flatMap { UInt64($0) }.map(MasterTerm.init)
    }

    private static func field(_ name: String, in line: [UInt8]) -> String? {
        line.firstRange(of: " \(name)=".utf8).map {
            String(decoding: line[$0.upperBound...].prefix { $0 > UInt8(ascii: " ") }, as: UTF8.self)
        }
    }

    /// Returns the reason why the slave cannot use a connection that got this reply, if any.
    static func rejectionReason(in line: [UInt8], from address: String, _ memberSet: MemberSet) -> String? {
        var reader = ReplyReader(lineBytesMax: line.count + 1)
        (line + [UInt8(ascii: "\n")]).withUnsafeBytes { reader.append($0) }
        if case .error(let failure)? = try? reader.next(), let error = ReplyError(failure) {
            return "the master answered \(error.codeAndMessage)"
        }
        guard line.starts(with: "OK".utf8) else { return "the peer at \(address) is not a node" }
        guard level(line) != nil else { return versionRefusal }
        guard memberSet.isKnown, let prefix = field("folder", in: line) else { return nil }
        return memberSet.members.contains { $0.uuid.prefix(8) == prefix }
            ? nil : "the node at \(address) is the master of another cluster"
    }
}
