package import ClusterModel
package import EventLoop
package import MySQLProtocol

/// Hears what a relayed dump gives.
package protocol BinlogRelayOwner: AnyObject {
    /// A piece of a packet's payload; false asks for a pause, until `resume()`.
    func relayed(_ piece: PayloadPiece) -> Bool
    /// That transaction is next; false: it must not go on yet, until `resume()`.
    func mayBegin(_ transaction: GTID) -> Bool
    /// Nothing follows; nil: the database ended it.
    func relayEnded(_ error: DatabaseError?)
}

/// Has a database send its binlog to somebody else's replica, as that asked for it: packets go through as they are.
package final class BinlogRelay: ChannelHandler {
    private static let wholeBytesMax = 64 << 10

    private let dump: [UInt8]
    private weak var owner: (any BinlogRelayOwner)?
    private var packets = PacketReader(payloadBytesMax: BinlogDump.payloadBytesMax)
    private var opening: Opening?
    private var channel: Channel?
    private var isRegistered = false
    private var isPaused = false
    private var isDelivering = false
    /// What must not go on yet.
    private var held: [UInt8]?
    private var filter = DumpFilter()
    private var isDropping = false
    /// The text of the statement whose rows are next.
    private var note: [UInt8]?

    /// - Parameters:
    ///   - target: the replica's own account: the database decides whether it may.
    ///   - registration, dump: its commands, whole payloads; who only reads registers nothing.
    package init(
        _ loop: EventLoop, _ target: DatabaseTarget, _ variables: ReplicaVariables, registration: [UInt8]?, dump: [UInt8],
        for owner: any BinlogRelayOwner
    ) {
        (self.dump, self.owner) = (dump, owner)
        var target = target
        target.setup += variables.statements
        opening = MariaDBConnection.open(loop, target, for: self) { this, result in
            this.opening = nil
            switch result {
            case .failure(let error): this.end(error)
            case .success(let connection):
                let channel = connection.handOver(to: this)
                this.channel = channel
                if let registration { return channel.write(PacketWriter.framed(registration, sequence: 0)) }
                this.beginDump()
            }
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        deliver()
    }

    private func deliver() {
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        do throws(PacketError) {
            while !isPaused, channel != nil, try packets.nextPiece(wholeBytesMax: Self.wholeBytesMax, { take($0) }) != nil {}
        } catch {
            end(.malformed)
        }
    }

    private func take(_ piece: PayloadPiece) {
        guard isRegistered else { return registered(piece.bytes) }
        if piece.isFirst, let next = DumpFilter.transaction(in: piece.bytes), !(owner?.mayBegin(next) ?? false) {
            held = [UInt8](piece.bytes)
            return pause()
        }
        if piece.isFirst {
            switch filter.judge(piece.bytes) {
            case .send: isDropping = false
            case .drop: (isDropping, note) = (true, nil)
            case .hold:
                // Its statement's text; a long one goes as it comes.
                isDropping = false
                if piece.isLast { return note = [UInt8](piece.bytes) }
            }
        }
        if isDropping { return }
        if let text = note {
            note = nil
            _ = pass(text)
        }
        if !(owner?.relayed(piece) ?? false) { pause() }
    }

    /// A whole payload that was held.
    private func pass(_ event: [UInt8]) -> Bool {
        event.withUnsafeBytes { owner?.relayed(PayloadPiece(bytes: $0, packetBytes: $0.count, isFirst: true, isLast: true)) ?? false }
    }

    private func registered(_ payload: UnsafeRawBufferPointer) {
        if let error = ERRPacket(payload: payload) { return end(DatabaseError(error)) }
        beginDump()
    }

    private func beginDump() {
        isRegistered = true
        channel?.write(PacketWriter.framed(dump, sequence: 0))
    }

    private func pause() {
        isPaused = true
        channel?.pauseReading()
    }

    package func resume() {
        guard isPaused else { return }
        isPaused = false
        if let event = held {
            held = nil
            guard pass(event) else { return pause() }
        }
        deliver()
        if !isPaused { channel?.resumeReading() }
    }

    package func drained() {}
    package func inputEnded() { end(nil) }
    package func ended(_ end: ChannelEnd) { if channel != nil { self.end(nil) } }

    private func end(_ error: DatabaseError?) {
        let owner = self.owner
        close()
        owner?.relayEnded(error)
    }

    package func close() {
        owner = nil
        opening?.cancel()
        opening = nil
        let old = channel
        channel = nil
        old?.close()
    }
}
