package import ClusterModel
import Digests
package import EventLoop
package import MySQLProtocol

/// Receives the packets of a relayed binlog dump.
package protocol BinlogRelayOwner: AnyObject {
    /// Receives a piece of a packet's payload. Returns false to pause until `resume()`.
    func receiveRelayedChunk(_ piece: PayloadChunk) -> Bool
    /// Called before each transaction. Returns false to hold the transaction back until `resume()`.
    func mayBegin(_ transaction: GTID) -> Bool
    /// Called when the dump ends. The error is nil if the database ended it.
    func relayEnded(_ error: DatabaseError?)
}

/// Relays a database's binlog to an external replica, using the replica's own dump request. Packets are forwarded
/// unmodified.
package final class BinlogRelay: ChannelHandler {
    private static let unsplitPacketBytesMax = 64 << 10

    private let dumpCommand: [UInt8]
    private weak var owner: (any BinlogRelayOwner)?
    private var packets = PacketReader(payloadBytesMax: BinlogDump.payloadBytesMax)
    private var connectAttempt: ConnectAttempt?
    private var channel: Channel?
    private var isRegistered = false
    private var isPaused = false
    private var isDelivering = false
    /// The event that is held back until `resume()`.
    private var heldEvent: [UInt8]?
    private var filter = DumpFilter()
    private var isDroppingEvent = false
    /// The annotation event with the text of the statement whose row events follow.
    private var heldAnnotation: [UInt8]?

    /// - Parameter target: uses the replica's own account, so the database checks its privileges.
    package init(_ loop: EventLoop, _ target: DatabaseTarget, _ request: ReaderRequest, for owner: any BinlogRelayOwner)
    {
        self.dumpCommand = request.databaseCommand
        self.owner = owner
        var target = target
        target.setupStatements += request.setupStatements
        connectAttempt = MariaDBConnection.open(loop, target, for: self) { this, result in
            this.connectAttempt = nil
            switch result {
            case .failure(let error): this.end(error)
            case .success(let connection):
                let channel = connection.handOver(to: this)
                this.channel = channel
                // The database closes the connection behind the last event, unless the reader waits for more.
                channel.keepsInputAfterHangUp = true
                guard !request.registration.isEmpty else { return this.beginDump() }
                channel.write(PacketWriter.framed(request.registration, sequence: 0))
            }
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        deliverBufferedPackets()
    }

    private func deliverBufferedPackets() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, channel != nil,
                try packets.nextChunk(wholeBytesMax: Self.unsplitPacketBytesMax, { process($0) }) != nil
            {}
        } catch {
            end(.malformedReply)
        }
    }

    private func process(_ piece: PayloadChunk) {
        guard isRegistered else { return handleRegistrationReply(piece.bytes) }
        if piece.isFirst, let next = DumpFilter.startingGTID(in: piece.bytes), !(owner?.mayBegin(next) ?? false) {
            heldEvent = [UInt8](piece.bytes)
            return pause()
        }
        if piece.isFirst {
            switch filter.verdict(piece.bytes) {
            case .send: isDroppingEvent = false
            case .drop:
                isDroppingEvent = true
                heldAnnotation = nil
            case .neutralize where piece.isLast:
                if !forward(DumpFilter.neutralized(piece.bytes) { Digests.crc32(0, $0) }) { pause() }
                return
            case .neutralize: isDroppingEvent = false
            case .hold:
                // Hold back the annotation event, which carries the statement's text. One that arrives in several
                // pieces is forwarded at once.
                isDroppingEvent = false
                if piece.isLast { return heldAnnotation = [UInt8](piece.bytes) }
            }
        }
        if isDroppingEvent { return }
        if let text = heldAnnotation {
            heldAnnotation = nil
            _ = forward(text)
        }
        if !(owner?.receiveRelayedChunk(piece) ?? false) { pause() }
    }

    /// Forwards a complete payload that was held back.
    private func forward(_ event: [UInt8]) -> Bool {
        event.withUnsafeBytes {
            owner?.receiveRelayedChunk(PayloadChunk(bytes: $0, packetBytes: $0.count, isFirst: true, isLast: true))
                ?? false
        }
    }

    private func handleRegistrationReply(_ payload: UnsafeRawBufferPointer) {
        if let error = ERRPacket(payload: payload) { return end(DatabaseError(error)) }
        beginDump()
    }

    private func beginDump() {
        isRegistered = true
        channel?.write(PacketWriter.framed(dumpCommand, sequence: 0))
    }

    private func pause() {
        isPaused = true
        channel?.pauseReading()
    }

    package func resume() {
        guard isPaused else { return }
        isPaused = false
        if let event = heldEvent {
            heldEvent = nil
            guard forward(event) else { return pause() }
        }
        deliverBufferedPackets()
        if !isPaused { channel?.resumeReading() }
    }

    package func outputDrained() {}
    package func inputEnded() { end(nil) }
    package func channelClosed(_ end: ChannelCloseReason) { if channel != nil { self.end(nil) } }

    private func end(_ error: DatabaseError?) {
        let owner = self.owner
        close()
        owner?.relayEnded(error)
    }

    package func close() {
        owner = nil
        connectAttempt?.cancel()
        connectAttempt = nil
        let old = channel
        channel = nil
        old?.close()
    }
}
