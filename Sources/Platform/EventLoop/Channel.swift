import CSystem
import Glibc
package import SystemIO

/// A connected stream socket on the loop: buffered writes with back-pressure, reads that can be paused.
///
/// Writes gather until the turn ends and leave in one system call. What a peer does not read waits here without limit,
/// so a handler stops producing while `isFull` and goes on at `drained()`.
package final class Channel: Watcher, TurnEndWork {
    /// Reads of one event, so that one busy peer does not starve the others.
    private static let readsPerEvent = 4
    private static let lingerMs = 10_000
    private static let peerCheckMs = 1000

    package let loop: EventLoop
    package private(set) var descriptor: Int32
    private var watch: WatchID?
    private var handler: (any ChannelHandler)?
    private var interest: Readiness = []
    private var outbound: [UInt8] = []
    /// What stands between this channel and its socket, and what waits for that.
    package private(set) var transport: (any Transport)?
    private var unsealed: [UInt8] = []
    /// Asked for a transport when the other side begins with one; nil: it has shown that, or none is offered.
    package var offer: (() -> (any Transport)?)?
    /// The other side began the transport: anybody may, so the work of agreeing is not done on the loop.
    private var isAnswering = false
    /// That work is under way, and nothing is read meanwhile.
    private var isAgreeing = false
    private var sent = 0
    /// Bytes that the system took, and bytes that were written, since the start; kept after the end.
    package private(set) var sentTotal: UInt64 = 0
    package var writtenTotal: UInt64 { sentTotal + UInt64(outboundBytes) }
    private var flushAsked = false
    private var wasFull = false
    private var readingPaused = false
    private var inputOver = false
    private var closesWhenSent = false

    /// Above this `isFull`; `drained()` comes at half of it. In bytes.
    package var highWater: Int = 1 << 20
    /// Shared with other channels: while it is spent this one is full with `smallBytes`.
    package var budget: OutputBudget? {
        didSet {
            oldValue?.count(-counted)
            counted = 0
            count()
        }
    }
    private static let smallBytes = 16 << 10
    /// Bytes of this channel that the budget knows of.
    private var counted = 0
    /// Since when the peer has taken nothing of what waits for it, by the loop's clock; nil: nothing waits.
    package private(set) var stuckSinceMs: Int?

    /// Takes the descriptor over: a connected, non-blocking stream socket.
    package init(_ loop: EventLoop, _ descriptor: Int32) {
        self.loop = loop
        self.descriptor = descriptor
    }

    package convenience init(_ loop: EventLoop, _ connection: Connection) {
        self.init(loop, connection.descriptor)
        (transport, outbound) = (connection.transport, connection.unsent)
    }

    private static let agreementMs = 5000
    /// Told before the handler where it ends `.insecure`.
    package var whenInsecure: (() -> Void)?

    /// Everything goes by that transport from now on, of which this side begins.
    package func secure(by transport: any Transport) {
        self.transport = transport
        limitAgreement()
        do throws(TransportError) { try transport.begin(into: &outbound) } catch { return end(.insecure(error)) }
        askFlush()
    }

    /// The same, of which the other side begins.
    /// - Parameter bytes: what came behind its wish for it, and is to be read by that transport alone: anybody could have put it there.
    package func awaitSecurity(by transport: any Transport, _ bytes: [UInt8]) {
        (self.transport, isAnswering) = (transport, true)
        limitAgreement()
        if !bytes.isEmpty { agree(transport, bytes) }
    }

    private func agree(_ own: any Transport, _ bytes: [UInt8]) {
        let step = HandshakeStep(own, bytes)
        (transport, isAgreeing) = (step, true)
        want(.readable, false)
        step.run(beside: loop) { [self] outcome in
            guard isOpen else { return }
            (transport, isAgreeing) = (outcome.transport, false)
            want(.readable, !readingPaused)
            outbound += outcome.answer
            if let error = outcome.error { return refuse(error) }
            outcome.bytes.withUnsafeBytes { opened($0, isLast: outcome.isLast) }
        }
    }

    private func limitAgreement() {
        // Strong: a weak reference would slow down every use of the channel.
        loop.after(milliseconds: Self.agreementMs) { [self] in
            if !(transport?.isReady ?? true) { fail(TransportError("the other side does not answer by TLS")) }
        }
    }

    deinit {
        precondition(descriptor < 0, "a channel is closed before it is released")
    }

    /// Begins to read, and to report to `handler`.
    package func start(_ handler: any ChannelHandler) throws(SystemError) {
        precondition(watch == nil, "a channel starts once")
        self.handler = handler
        interest = readingPaused ? [] : [.readable]
        do {
            watch = try loop.watch(descriptor, for: interest, self)
            if !outbound.isEmpty { askFlush() }
        } catch {
            Glibc.close(descriptor)
            descriptor = -1
            self.handler = nil
            throw error
        }
    }

    /// Gives the channel to another handler, which hears everything from now on.
    package func handOver(to handler: any ChannelHandler) { self.handler = handler }

    /// Lets go of the descriptor, which is the caller's from now on, for another loop; nil: it is closed. What was not sent is dropped, and nobody hears of it.
    package func giveAway() -> Connection? {
        guard isOpen, let watch else { return nil }
        loop.unwatch(watch, descriptor)
        // Without its own words the other side could read nothing that follows.
        let given = Connection(descriptor, transport, unsent: transport == nil ? [] : Array(outbound[sent...]))
        (descriptor, transport, self.watch, handler, outbound, unsealed, sent, budget) = (-1, nil, nil, nil, [], [], 0, nil)
        return given
    }

    package var isOpen: Bool { descriptor >= 0 }
    /// What is written is sent: neither closed nor about to be.
    package var takesMore: Bool { isOpen && !closesWhenSent }

    /// The other end is on this machine, and came by no network.
    package var isLocal: Bool { PeerHost.isLocal(descriptor) }

    /// Bytes that wait to be sent.
    package var outboundBytes: Int { outbound.count - sent + unsealed.count }

    /// Who is told so hears by `drained()` when it is over.
    package var isFull: Bool {
        let isFull = outboundBytes > highWater || outboundBytes > Self.smallBytes && budget?.isSpent ?? false
        if isFull { wasFull = true }
        return isFull
    }

    private func count() {
        let bytes = max(0, outboundBytes - Self.smallBytes)
        guard let budget, bytes != counted else { return }
        budget.count(bytes - counted)
        counted = bytes
    }

    // MARK: Sending

    /// Lets `fill` append to what is to be sent.
    package func write(_ fill: (inout [UInt8]) -> Void) {
        guard takesMore else { return }
        if transport == nil { fill(&outbound) } else { fill(&unsealed) }
        count()
        askFlush()
    }

    package func write(_ bytes: [UInt8]) { write { $0.append(contentsOf: bytes) } }

    package func write(_ bytes: UnsafeRawBufferPointer) { write { $0.append(contentsOf: bytes) } }

    private func askFlush() {
        // Not left to the turn's end: a handler that fills while it is not full would never see it drain.
        if isFull, !interest.contains(.writable) { flush() }
        guard isOpen, !flushAsked, !interest.contains(.writable) else { return }
        flushAsked = true
        loop.atTurnEnd(self)
    }

    package func turnEnded() {
        flushAsked = false
        if isOpen, !interest.contains(.writable) { flush() }
    }

    private func flush() {
        let before = sentTotal
        guard seal() else { return }
        while sent < outbound.count {
            let count = outbound.withUnsafeBytes { send(descriptor, $0.baseAddress.map { $0 + sent }, outbound.count - sent, Int32(MSG_NOSIGNAL)) }
            if count < 0 {
                if errno == EINTR { continue }
                if errno == EAGAIN { break }
                return end(errno == EPIPE || errno == ECONNRESET ? .hungUp : .failed(SystemError("send")))
            }
            sent += count
            sentTotal += UInt64(count)
        }
        releaseSent()
        count()
        if outbound.isEmpty { stuckSinceMs = nil } else if stuckSinceMs == nil || sentTotal > before { stuckSinceMs = EventLoop.nowMs() }
        if outboundBytes == 0, closesWhenSent { return end(.closedHere) }
        want(.writable, !outbound.isEmpty)
        if wasFull, outboundBytes <= highWater / 2 {
            wasFull = false
            handler?.drained()
        }
    }

    /// False: the channel has ended by it.
    private func seal() -> Bool {
        guard let transport, transport.isReady, !unsealed.isEmpty else { return true }
        do throws(TransportError) { try transport.seal(unsealed, into: &outbound) } catch {
            end(.insecure(error))
            return false
        }
        unsealed.removeAll(keepingCapacity: unsealed.capacity <= 16 << 10)
        return true
    }

    private func releaseSent() {
        if sent == outbound.count {
            // A buffer that grew for one large reply is given back.
            outbound.removeAll(keepingCapacity: outbound.capacity <= 16 << 10)
            sent = 0
        } else if sent > 1 << 20, sent > outbound.count / 2 {
            outbound.removeSubrange(0..<sent)
            sent = 0
        }
    }

    // MARK: Receiving

    package func pauseReading() {
        readingPaused = true
        want(.readable, false)
    }

    package func resumeReading() {
        readingPaused = false
        if reads { want(.readable, true) }
    }

    private var reads: Bool { !readingPaused && !inputOver && !isAgreeing }

    private func want(_ what: Readiness, _ on: Bool) {
        let new = on ? interest.union(what) : interest.subtracting(what)
        guard new != interest, isOpen else { return }
        interest = new
        if let watch { loop.change(watch, of: descriptor, to: new) }
    }

    package func became(_ ready: Readiness) {
        if ready.contains(.readable) || (ready.contains(.hangUp) && reads) { readAvailable() }
        if isOpen, ready.contains(.writable) { flush() }
        // Reported for as long as the descriptor is watched, so it must end here or burn the loop.
        if isOpen, !ready.isDisjoint(with: [.error, .hangUp]), !reads || ready.contains(.error) { end(socketEnd()) }
    }

    private func readAvailable() {
        for _ in 0..<Self.readsPerEvent {
            guard isOpen, reads else { return }
            let count = read(descriptor, loop.readBuffer.baseAddress, loop.readBuffer.count)
            if count > 0 {
                take(UnsafeRawBufferPointer(rebasing: loop.readBuffer[..<count]))
                if count < loop.readBuffer.count { return }
            } else if count == 0 {
                // By TLS the end is said. Who only cuts the connection off may have left half a request.
                if let transport, transport.isReady { return end(.hungUp) }
                endInput()
            } else if errno == EAGAIN {
                return
            } else if errno != EINTR {
                return end(errno == ECONNRESET ? .hungUp : .failed(SystemError("read")))
            }
        }
    }

    private static let firstByteOfTLS: UInt8 = 0x16

    private func take(_ bytes: UnsafeRawBufferPointer) {
        if let offer {
            self.offer = nil
            if transport == nil, bytes.first == Self.firstByteOfTLS, let offered = offer() { return awaitSecurity(by: offered, Array(bytes)) }
        }
        guard let transport else { return handler?.received(bytes) ?? () }
        if isAnswering, !transport.isReady { return agree(transport, Array(bytes)) }
        do throws(TransportError) {
            let found = try transport.open(bytes, into: loop.openedBuffer, answering: &outbound)
            opened(UnsafeRawBufferPointer(rebasing: loop.openedBuffer[..<found.count]), isLast: found.isLast)
        } catch {
            refuse(error)
        }
    }

    private func opened(_ bytes: UnsafeRawBufferPointer, isLast: Bool) {
        if outboundBytes > 0 { askFlush() }
        if !bytes.isEmpty { handler?.received(bytes) }
        if isLast, isOpen, !inputOver { endInput() }
    }

    /// The other side is told why, if it listens.
    private func refuse(_ error: TransportError) {
        flush()
        end(.insecure(error))
    }

    private func endInput() {
        if let transport, !transport.isReady { return fail(TransportError("the other side closed the connection in place of agreeing on TLS")) }
        inputOver = true
        want(.readable, false)
        handler?.inputEnded()
    }

    private func socketEnd() -> ChannelEnd {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        return code == 0 || code == ECONNRESET || code == EPIPE ? .hungUp : .failed(SystemError("socket", code))
    }

    // MARK: The peer

    /// After the peer's input ended: has the channel end once the peer is known to be gone, rather than to wait for what it asked for.
    package func watchPeer() {
        guard isOpen else { return }
        KeepAlive.toDoubtful.set(on: descriptor)
        checkPeerLater()
    }

    private func checkPeerLater() {
        loop.after(milliseconds: Self.peerCheckMs) { [weak self] in
            guard let self, self.isOpen else { return }
            PeerPresence.isGone(self.loop, self.descriptor) { [weak self] gone in
                guard let self, self.isOpen else { return }
                if gone { self.end(.hungUp) } else { self.checkPeerLater() }
            }
        }
    }

    // MARK: Ending

    /// Closes once everything written has been sent, or the peer has not taken it for a while; what is written after this is dropped.
    package func closeWhenSent() {
        guard isOpen, !closesWhenSent else { return }
        closesWhenSent = true
        // No handshake is worked out for a last word.
        if outboundBytes == 0 || isAnswering && transport?.isReady == false { return end(.closedHere) }
        // Held until then, by whoever or nobody: a channel may not go before it is closed.
        loop.after(milliseconds: Self.lingerMs) { self.close() }
    }

    /// A last word before `close()`: what the system does not take at once is lost.
    package func sendAtOnce(_ bytes: [UInt8]) {
        guard isOpen, outboundBytes == 0, transport == nil else { return }
        _ = bytes.withUnsafeBytes { send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
    }

    package func fail(_ error: TransportError) { end(.insecure(error)) }

    /// Closes now, dropping what was not sent.
    package func close() { end(.closedHere) }

    private func end(_ how: ChannelEnd) {
        guard isOpen else { return }
        if how == .closedHere, outboundBytes == 0, let transport {
            transport.end(into: &outbound)
            _ = send(descriptor, outbound, outbound.count, Int32(MSG_NOSIGNAL))
        }
        if let watch { loop.unwatch(watch, descriptor) }
        Glibc.close(descriptor)
        descriptor = -1
        watch = nil
        if case .insecure = how { whenInsecure?() }
        (outbound, unsealed, transport, offer, whenInsecure) = ([], [], nil, nil, nil)
        sent = 0
        budget = nil
        let handler = self.handler
        self.handler = nil
        handler?.ended(how)
    }
}
