import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime

/// Streams the binlog to a MariaDB replica or change data capture client. It never sends a transaction that a failover could roll back.
final class ReplicaFeed: BinlogRelayOwner {
    private let channel: Channel
    private let session: ClientSession
    private var relay: BinlogRelay?
    private var sequence: UInt8 = 1

    init?(_ channel: Channel, _ session: ClientSession, _ variables: ReplicaVariables, registration: [UInt8]?, dump: [UInt8]) {
        guard let target = session.binlogTarget else { return nil }
        (self.channel, self.session) = (channel, session)
        relay = BinlogRelay(channel.loop, target, variables, registration: registration, dump: dump, for: self)
    }

    func mayBegin(_ transaction: GTID) -> Bool { session.maySendToReplica(transaction) { [weak self] in self?.relay?.resume() } }

    func receiveRelayedChunk(_ piece: PayloadChunk) -> Bool {
        channel.write { out in
            if let bytes = piece.packetBytes { PacketWriter.appendHeader(bytes: bytes, sequence: &sequence, into: &out) }
            out.append(contentsOf: piece.bytes)
        }
        return !channel.isOutputFull
    }

    func drained() { relay?.resume() }

    func relayEnded(_ error: DatabaseError?) {
        if let error { channel.write(PacketWriter.framed(MySQLError(error.reply).packet.payload, sequence: sequence)) }
        channel.closeWhenSent()
    }

    func close() {
        relay?.close()
        relay = nil
    }
}
