package import ClusterModel
package import EventLoop
import MySQLProtocol

/// The reason that a binlog reader stopped without being closed.
package enum BinlogReaderEnd: Sendable {
    /// The database is unreachable or dropped the connection. The caller should retry.
    case lost(String)
    /// The database refused the start position because its binlog does not, or no longer does, contain it.
    case positionGone(String)
    /// The database refused for another reason.
    case refused(String)
}

/// Streams a database's binlog from a given position, as a replica does.
///
/// libmariadb's replication API is unsuitable because it acknowledges events before the caller has seen them.
package final class BinlogReader: ChannelHandler {
    /// ER_MASTER_FATAL_ERROR_READING_BINLOG, which MariaDB returns for a position that it cannot serve.
    private static let binlogReadErrorCode: UInt16 = 1236
    private static let heartbeatNanoseconds: UInt64 = 5_000_000_000
    /// Larger events are delivered in pieces if `onEventContinuation` is set.
    private static let unsplitEventBytesMax = 64 << 10

    private let loop: EventLoop
    private let onEvent: (UnsafeRawBufferPointer, _ wantsAck: Bool) -> Bool
    private let onEventContinuation: ((UnsafeRawBufferPointer, _ isLast: Bool) -> Bool)?
    private var ended: ((BinlogReaderEnd) -> Void)?
    private var dump: BinlogDump
    private var packets = PacketReader(payloadBytesMax: BinlogDump.payloadBytesMax)
    private var connectAttempt: ConnectAttempt?
    private var channel: Channel?
    private var isPaused = false
    private var isDelivering = false
    private var isClosed = false

    /// Starts reading at the first transaction after `position`.
    ///
    /// - Parameters:
    ///   - serverID: must be unique among this database's readers.
    ///   - semiSync: makes commits wait for `acknowledge`, if the server is configured for it. `wantsAck` marks the
    ///     events that they wait for.
    ///   - pauseSecondsMax: the server ends a dump that is paused for longer. Without it, the server's
    ///     `net_write_timeout` applies.
    ///   - event: receives each event, which is valid only during the call. Returns false to pause until `resume()`.
    ///   - more: if set, receives the rest of a large event, and `event` receives only its start (at least some ten
    ///     thousand bytes).
    ///   - ended: called once, unless `close()` comes first.
    package init(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        after position: Position,
        serverID: UInt32,
        semiSync: Bool = false,
        pauseSecondsMax: Int? = nil,
        event: @escaping (UnsafeRawBufferPointer, _ wantsAck: Bool) -> Bool,
        more: ((UnsafeRawBufferPointer, _ isLast: Bool) -> Bool)? = nil,
        ended: @escaping (BinlogReaderEnd) -> Void
    ) {
        self.loop = loop
        self.onEventContinuation = more
        self.onEvent = event
        self.ended = ended
        dump = BinlogDump(serverID: serverID, semiSync: semiSync)
        var target = target
        target.setupStatements += BinlogDump.setupStatements(
            after: position.gtid.map { [$0] } ?? [],
            semiSync: semiSync,
            heartbeatNanoseconds: Self.heartbeatNanoseconds
        )
        if let pauseSecondsMax { target.setupStatements.append("SET SESSION net_write_timeout=\(pauseSecondsMax)") }
        connectAttempt = MariaDBConnection.open(loop, target, for: self) { $0.handleConnectResult($1) }
    }

    private func handleConnectResult(_ result: Result<MariaDBConnection, DatabaseError>) {
        connectAttempt = nil
        switch result {
        case .failure(let error): end(.lost(error.description))
        case .success(let connection):
            channel = connection.handOver(to: self)
            perform(dump.started())
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        deliverBufferedEvents()
    }

    private func deliverBufferedEvents() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, !isClosed, try processNextPacket() {}
        } catch {
            end(.lost(error.description))
        }
    }

    private func processNextPacket() throws(PacketError) -> Bool {
        guard let onEventContinuation else { return try packets.next { payload, _ in self.process(payload) } != nil }
        let took: Void? = try packets.nextChunk(wholeBytesMax: Self.unsplitEventBytesMax) { piece in
            if piece.isFirst {
                self.process(piece.bytes)
            } else if !onEventContinuation(piece.bytes, piece.isLast) {
                self.pause()
            }
        }
        return took != nil
    }

    private func process(_ payload: UnsafeRawBufferPointer) {
        let action = dump.received(payload)
        if case .event(let range, let wantsAck) = action {
            if !onEvent(UnsafeRawBufferPointer(rebasing: payload[range]), wantsAck) { pause() }
        } else {
            perform(action)
        }
    }

    private func perform(_ action: BinlogDump.Action) {
        switch action {
        case .send(let bytes): channel?.write(bytes)
        case .event: break
        case .failed(let error):
            let message = "\(error.code) \(error.message)"
            // Other read failures use this code too. The two messages about a missing position both mention the GTID.
            end(
                error.code == Self.binlogReadErrorCode && error.message.contains("GTID")
                    ? .positionGone(message) : .refused(message)
            )
        case .ended: end(.lost("the database ended the dump"))
        case .disconnect: end(.lost("the database sent a malformed binlog stream"))
        }
    }

    /// Sends a semi-sync acknowledgement, which releases the commits up to these binlog coordinates.
    package func acknowledge(_ place: BinlogCoordinates) {
        channel?.write(BinlogDump.ack(file: place.file, position: place.offset))
    }

    /// Stops delivering events until `resume()`.
    package func pause() {
        isPaused = true
        channel?.pauseReading()
    }

    /// Resumes delivery after `pause()`, or after an event callback returned false.
    package func resume() {
        guard isPaused else { return }
        isPaused = false
        deliverBufferedEvents()
        if !isPaused, !isClosed { channel?.resumeReading() }
    }

    package func inputEnded() { end(.lost("the database closed the connection")) }
    package func outputDrained() {}
    package func channelClosed(_ end: ChannelCloseReason) { self.end(.lost("the connection to the database ended")) }

    private func end(_ how: BinlogReaderEnd) {
        let ended = self.ended
        close()
        ended?(how)
    }

    /// Stops reading. `ended` is not called afterwards.
    package func close() {
        isClosed = true
        ended = nil
        connectAttempt?.cancel()
        connectAttempt = nil
        channel?.close()
        channel = nil
    }
}
