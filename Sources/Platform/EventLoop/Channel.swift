import CSystem
import Glibc
package import SystemIO

/// A connected stream socket on an event loop, with buffered writes, back-pressure and pausable reads.
///
/// Writes are batched until the end of the loop iteration and sent with one system call. The output buffer is unbounded, so a handler must
/// stop producing while `isOutputFull` is true and resume in `outputDrained()`.
package final class Channel: Watcher, TurnEndWork {
    /// The maximum number of reads per readiness event, so that one busy peer does not starve the others.
    private static let readsPerEvent = 4
    private static let lingerMs = 10_000
    private static let peerCheckMs = 1000

    package let loop: EventLoop
    package private(set) var descriptor: Int32
    private var watch: WatchID?
    private var handler: (any ChannelHandler)?
    private var interest: Readiness = []
    private var outbound: [UInt8] = []
    /// The TLS layer between this channel and its socket, or nil for a plaintext connection.
    package private(set) var transport: (any Transport)?
    private var pendingPlaintext: [UInt8] = []
    /// Creates a transport if the peer opens with a TLS record. Nil after the first bytes have arrived, or if TLS is not offered.
    package var offer: (() -> (any Transport)?)?
    /// Whether the peer initiated TLS. The handshake then runs on the handshake thread, so that clients cannot stall the loop with handshakes.
    private var isTLSServer = false
    /// Whether a step is running on the handshake thread. Reading is suspended meanwhile.
    private var isHandshakeRunning = false
    private var sent = 0
    /// The total number of bytes that the kernel has accepted. Remains valid after the channel closes.
    package private(set) var sentTotal: UInt64 = 0
    package var writtenTotal: UInt64 { sentTotal + UInt64(outboundBytes) }
    private var isFlushScheduled = false
    private var wasFull = false
    private var readingPaused = false
    private var hasInputEnded = false
    private var closesWhenSent = false

    /// `isOutputFull` is true above this many unsent bytes. `outputDrained()` is called when they fall to half of it.
    package var highWater: Int = 1 << 20
    /// A limit on unsent output, shared with other channels. While it is exhausted, `isOutputFull` is true above `smallBufferBytes`.
    package var budget: OutputBudget? {
        didSet {
            oldValue?.count(-counted)
            counted = 0
            count()
        }
    }
    private static let smallBytes = 16 << 10
    private var counted = 0
    /// The time on the loop's clock since which the peer has accepted no pending output. Nil if no output is pending.
    package private(set) var stuckSinceMs: Int?

    /// Takes ownership of the descriptor, which must be a connected, non-blocking stream socket.
    package init(_ loop: EventLoop, _ descriptor: Int32) {
        self.loop = loop
        self.descriptor = descriptor
    }

    package convenience init(_ loop: EventLoop, _ connection: Connection) {
        self.init(loop, connection.descriptor)
        (transport, outbound) = (connection.transport, connection.unsent)
    }

    private static let handshakeTimeoutMs = 5000
    /// Called if the channel closes with `.tlsFailed`, before the handler is notified.
    package var onTLSFailure: (() -> Void)?

    /// Starts TLS as the initiating side. All further traffic goes through `transport`.
    package func secure(by transport: any Transport) {
        self.transport = transport
        startHandshakeTimeout()
        do throws(TransportError) { try transport.begin(into: &outbound) } catch { return end(.insecure(error)) }
        scheduleFlush()
    }

    /// Starts TLS as the accepting side.
    /// - Parameter bytes: The input that followed the peer's TLS request. An attacker may have injected it, so it is never treated as plaintext.
    package func acceptTLS(by transport: any Transport, _ bytes: [UInt8]) {
        (self.transport, isTLSServer) = (transport, true)
        startHandshakeTimeout()
        if !bytes.isEmpty { runHandshakeStep(transport, bytes) }
    }

    private func runHandshakeStep(_ own: any Transport, _ bytes: [UInt8]) {
        let step = HandshakeStep(own, bytes)
        (transport, isHandshakeRunning) = (step, true)
        setInterest(.readable, false)
        step.run(beside: loop) { [self] outcome in
            guard isOpen else { return }
            (transport, isHandshakeRunning) = (outcome.transport, false)
            setInterest(.readable, !readingPaused)
            outbound += outcome.answer
            if let error = outcome.error { return refuse(error) }
            outcome.bytes.withUnsafeBytes { opened($0, isLast: outcome.isLast) }
        }
    }

    private func startHandshakeTimeout() {
        // Captures `self` strongly, because a weak reference would slow down every use of the channel.
        loop.after(milliseconds: Self.handshakeTimeoutMs) { [self] in
            if !(transport?.isReady ?? true) { fail(TransportError("the TLS handshake timed out")) }
        }
    }

    deinit {
        precondition(descriptor < 0, "a channel is closed before it is released")
    }

    /// Starts reading and delivering events to `handler`.
    package func start(_ handler: any ChannelHandler) throws(SystemError) {
        precondition(watch == nil, "a channel starts once")
        self.handler = handler
        interest = readingPaused ? [] : [.readable]
        do {
            watch = try loop.watch(descriptor, for: interest, self)
            if !outbound.isEmpty { scheduleFlush() }
        } catch {
            Glibc.close(descriptor)
            descriptor = -1
            self.handler = nil
            throw error
        }
    }

    package func handOver(to handler: any ChannelHandler) { self.handler = handler }

    /// Detaches the connection so that the caller can move it to another loop. Returns nil if the channel is closed. Unsent data is
    /// dropped, and the handler is not notified.
    package func detachConnection() -> Connection? {
        guard isOpen, let watch else { return nil }
        loop.unwatch(watch, descriptor)
        // Keep pending TLS records: without them, the peer could not decrypt later ones.
        let given = Connection(descriptor, transport, unsent: transport == nil ? [] : Array(outbound[sent...]))
        (descriptor, transport, self.watch, handler, outbound, pendingPlaintext, sent, budget) = (-1, nil, nil, nil, [], [], 0, nil)
        return given
    }

    package var isOpen: Bool { descriptor >= 0 }
    /// False once the channel is closed or closing.
    package var acceptsWrites: Bool { isOpen && !closesWhenSent }

    package var isLocal: Bool { PeerHost.isLocal(descriptor) }

    package var outboundBytes: Int { outbound.count - sent + pendingPlaintext.count }

    /// Whether the producer should pause. After this returns true, the handler's `outputDrained()` is called once the buffer has drained.
    package var isFull: Bool {
        let isFull = outboundBytes > highWater || outboundBytes > Self.smallBytes && budget?.isExhausted ?? false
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

    /// Calls `fill` to append directly to the output buffer.
    package func write(_ fill: (inout [UInt8]) -> Void) {
        guard acceptsWrites else { return }
        if transport == nil { fill(&outbound) } else { fill(&pendingPlaintext) }
        count()
        scheduleFlush()
    }

    package func write(_ bytes: [UInt8]) { write { $0.append(contentsOf: bytes) } }

    package func write(_ bytes: UnsafeRawBufferPointer) { write { $0.append(contentsOf: bytes) } }

    private func scheduleFlush() {
        // A full buffer is flushed immediately instead of at the end of the loop iteration. Otherwise a handler that writes until the buffer
        // is full would never see it drain.
        if isFull, !interest.contains(.writable) { flush() }
        guard isOpen, !isFlushScheduled, !interest.contains(.writable) else { return }
        isFlushScheduled = true
        loop.atTurnEnd(self)
    }

    package func turnEnded() {
        isFlushScheduled = false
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
        setInterest(.writable, !outbound.isEmpty)
        if wasFull, outboundBytes <= highWater / 2 {
            wasFull = false
            handler?.drained()
        }
    }

    /// Returns false if encryption failed, which closes the channel.
    private func seal() -> Bool {
        guard let transport, transport.isReady, !pendingPlaintext.isEmpty else { return true }
        do throws(TransportError) { try transport.seal(pendingPlaintext, into: &outbound) } catch {
            end(.insecure(error))
            return false
        }
        pendingPlaintext.removeAll(keepingCapacity: pendingPlaintext.capacity <= 16 << 10)
        return true
    }

    private func releaseSent() {
        if sent == outbound.count {
            // Free a buffer that grew for one large reply.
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
        setInterest(.readable, false)
    }

    package func resumeReading() {
        readingPaused = false
        if reads { setInterest(.readable, true) }
    }

    private var reads: Bool { !readingPaused && !hasInputEnded && !isHandshakeRunning }

    private func setInterest(_ what: Readiness, _ on: Bool) {
        let new = on ? interest.union(what) : interest.subtracting(what)
        guard new != interest, isOpen else { return }
        interest = new
        if let watch { loop.change(watch, of: descriptor, to: new) }
    }

    package func became(_ ready: Readiness) {
        if ready.contains(.readable) || (ready.contains(.hangUp) && reads) { readAvailable() }
        if isOpen, ready.contains(.writable) { flush() }
        // epoll repeats errors and hang-ups as long as the descriptor is watched, so the channel must close here or the loop would spin.
        if isOpen, !ready.isDisjoint(with: [.error, .hangUp]), !reads || ready.contains(.error) { end(socketEnd()) }
    }

    private func readAvailable() {
        for _ in 0..<Self.readsPerEvent {
            guard isOpen, reads else { return }
            let count = read(descriptor, loop.readBuffer.baseAddress, loop.readBuffer.count)
            if count > 0 {
                processInput(UnsafeRawBufferPointer(rebasing: loop.readBuffer[..<count]))
                if count < loop.readBuffer.count { return }
            } else if count == 0 {
                // A TLS peer ends its input with close_notify. An EOF without it may have truncated a request, so treat that as a lost connection.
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

    private func processInput(_ bytes: UnsafeRawBufferPointer) {
        if let offer {
            self.offer = nil
            if transport == nil, bytes.first == Self.firstByteOfTLS, let offered = offer() { return acceptTLS(by: offered, Array(bytes)) }
        }
        guard let transport else { return handler?.received(bytes) ?? () }
        if isTLSServer, !transport.isReady { return runHandshakeStep(transport, Array(bytes)) }
        do throws(TransportError) {
            let found = try transport.open(bytes, into: loop.openedBuffer, answering: &outbound)
            opened(UnsafeRawBufferPointer(rebasing: loop.openedBuffer[..<found.count]), isLast: found.isLast)
        } catch {
            refuse(error)
        }
    }

    private func opened(_ bytes: UnsafeRawBufferPointer, isLast: Bool) {
        if outboundBytes > 0 { scheduleFlush() }
        if !bytes.isEmpty { handler?.received(bytes) }
        if isLast, isOpen, !hasInputEnded { endInput() }
    }

    private func refuse(_ error: TransportError) {
        flush()
        end(.insecure(error))
    }

    private func endInput() {
        if let transport, !transport.isReady { return fail(TransportError("the peer closed the connection during the TLS handshake")) }
        hasInputEnded = true
        setInterest(.readable, false)
        handler?.inputEnded()
    }

    private func socketEnd() -> ChannelEnd {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        return code == 0 || code == ECONNRESET || code == EPIPE ? .hungUp : .failed(SystemError("socket", code))
    }

    // MARK: Peer liveness

    /// Checks periodically whether the peer has closed its socket completely, and then closes the channel even if requests are pending.
    /// Call after `inputEnded()`, which does not distinguish a close from a half-close.
    package func watchPeer() {
        guard isOpen else { return }
        KeepAlive.toSuspectPeer.set(on: descriptor)
        checkPeerLater()
    }

    private func checkPeerLater() {
        loop.after(milliseconds: Self.peerCheckMs) { [weak self] in
            guard let self, self.isOpen else { return }
            PeerLiveness.isGone(self.loop, self.descriptor) { [weak self] gone in
                guard let self, self.isOpen else { return }
                if gone { self.end(.hungUp) } else { self.checkPeerLater() }
            }
        }
    }

    // MARK: Closing

    /// Closes the channel once all output is sent, or after `closeTimeoutMs` at the latest. Later writes are dropped.
    package func closeWhenSent() {
        guard isOpen, !closesWhenSent else { return }
        closesWhenSent = true
        // If an incoming TLS handshake is unfinished, close now: a final message is not worth the cost of the handshake.
        if outboundBytes == 0 || isTLSServer && transport?.isReady == false { return end(.closedHere) }
        // The timer retains the channel, which must not be released before it is closed.
        loop.after(milliseconds: Self.lingerMs) { self.close() }
    }

    /// Makes one attempt to send a final message before `close()`. Bytes that the kernel does not accept immediately are lost.
    package func sendAtOnce(_ bytes: [UInt8]) {
        guard isOpen, outboundBytes == 0, transport == nil else { return }
        _ = bytes.withUnsafeBytes { send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
    }

    package func fail(_ error: TransportError) { end(.insecure(error)) }

    /// Closes the channel immediately and drops unsent output.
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
        if case .insecure = how { onTLSFailure?() }
        (outbound, pendingPlaintext, transport, offer, onTLSFailure) = ([], [], nil, nil, nil)
        sent = 0
        budget = nil
        let handler = self.handler
        self.handler = nil
        handler?.ended(how)
    }
}
