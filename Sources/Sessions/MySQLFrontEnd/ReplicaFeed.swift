import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime

/// Streams the binlog to a MariaDB replica or change data capture client. It never sends a transaction that a failover
/// could roll back.
///
/// The database serves the dump, and checks the client's privileges. If its binlog begins too late, the node's own
/// files come first.
final class ReplicaFeed: BinlogRelayOwner {
    /// ER_MASTER_FATAL_ERROR_READING_BINLOG
    private static let missingLogErrorNumber: UInt32 = 1236

    private let channel: Channel
    private let session: ClientSession
    private let target: DatabaseTarget
    private let registration: [UInt8]?
    private let dump: [UInt8]
    private var variables: ReplicaVariables
    private var relay: BinlogRelay?
    private var retainedDump: RetainedDump?
    private var hasRelayed = false
    private var sequence: UInt8 = 1

    init?(
        _ channel: Channel,
        _ session: ClientSession,
        _ variables: ReplicaVariables,
        registration: [UInt8]?,
        dump: [UInt8]
    ) {
        guard let target = session.binlogTarget else { return nil }
        self.channel = channel
        self.session = session
        self.target = target
        self.variables = variables
        self.registration = registration
        self.dump = dump
        // A replica reconnects after a closed connection, whereas an error would stop it.
        session.prepareBinlog { [weak self] in if $0 == nil { self?.startRelay() } else { self?.end(nil) } }
    }

    private func startRelay() {
        guard channel.isOpen else { return }
        relay = BinlogRelay(channel.loop, target, variables, registration: registration, dump: dump, for: self)
    }

    func mayBegin(_ transaction: GTID) -> Bool {
        session.maySendToReplica(transaction) { [weak self] in self?.relay?.resume() }
    }

    func receiveRelayedChunk(_ piece: PayloadChunk) -> Bool {
        if !hasRelayed, let error = ERRPacket(payload: piece.bytes) {
            relay.take()?.close()
            relayEnded(DatabaseError(error))
            return false
        }
        hasRelayed = true
        channel.write { out in
            if let bytes = piece.packetBytes {
                PacketWriter.appendHeader(bytes: bytes, sequence: &sequence, into: &out)
            }
            out.append(contentsOf: piece.bytes)
        }
        return !channel.isOutputFull
    }

    func drained() {
        relay?.resume()
        retainedDump?.resume()
    }

    func relayEnded(_ error: DatabaseError?) {
        guard error?.number == Self.missingLogErrorNumber, !hasRelayed, let position = variables.startPosition else {
            return end(error?.reply)
        }
        session.findRetainedEvents(after: position) { [weak self] in
            if let events = $0 { self?.send(events) } else { self?.end(error?.reply) }
        }
    }

    private func send(_ events: RetainedEvents) {
        guard channel.isOpen else { return }
        // The dump's flags follow the command byte and the file offset.
        retainedDump = RetainedDump(channel.loop, events, sendsAnnotations: dump.count > 5 && dump[5] & 0x02 != 0) {
            [unowned self] payloads in
            channel.write { out in
                for payload in payloads {
                    payload.withUnsafeBytes { PacketWriter.frame($0, sequence: &sequence, into: &out) }
                }
            }
            return channel.isOpen && !channel.isOutputFull
        } ended: { [unowned self] result in
            retainedDump = nil
            if let problem = result.failure {
                return end(
                    ReplyError(
                        number: 1236,
                        state: "HY000",
                        message: Array("the node's log can't be read: \(problem)".utf8)
                    )
                )
            }
            variables.startPosition = events.end
            startRelay()
        }
        retainedDump?.resume()
    }

    private func end(_ error: ReplyError?) {
        if let error { channel.write(PacketWriter.framed(MySQLError(error).packet.payload, sequence: sequence)) }
        channel.closeWhenSent()
    }

    func close() {
        relay.take()?.close()
        retainedDump = nil
    }
}
