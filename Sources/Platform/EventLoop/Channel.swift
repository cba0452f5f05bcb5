import CSystem
import Glibc
package import SystemIO

/// A connected stream socket on an event loop, with buffered writes, back-pressure and pausable reads.
///
/// Writes are batched until the end of the loop iteration and sent with one system call. The output buffer is
/// unbounded, so a handler must stop producing while `isOutputFull` is true and resume in `outputDrained()`.
package final class Channel: DescriptorWatcher, IterationEndWork {
    /// The maximum number of reads per readiness event, so that one busy peer does not starve the others.
    private static let readsPerEvent = 4
    private static let closeTimeoutMs = 10_000
    private static let peerCheckIntervalMs = 1000
    private static let sendFlags: Int32 = Int32(MSG_NOSIGNAL | MSG_DONTWAIT)

    package let loop: EventLoop
    package private(set) var descriptor: Int32
    /// Whether the socket is closed, or has an end that the loop may not have seen yet.
    package var hasPeerClosed: Bool {
        // This is POLLRDHUP, which Glibc hides from Swift.
        var watched: pollfd = pollfd(fd: descriptor, events: 0x2000, revents: 0)
        return !isOpen || poll(&watched, 1, 0) != 0
    }
    private var watchID: WatchID?
    private var handler: (any ChannelHandler)?
    private var watchedEvents: Readiness = []
    private var outputBuffer: [UInt8] = []
    /// The TLS layer between this channel and its socket, or nil for a plaintext connection.
    package private(set) var transport: (any Transport)?
    private var pendingPlaintext: [UInt8] = []
    /// Creates a transport if the peer opens with a TLS record. Nil after the first bytes have arrived, or if TLS is
    /// not offered.
    package var makeTLSTransport: (() -> (any Transport)?)?
    /// Whether the peer initiated TLS. The handshake then runs on the handshake thread, so that clients cannot stall
    /// the loop with handshakes.
    private var isTLSServer = false
    /// Whether a step is running on the handshake thread. Reading is suspended meanwhile.
    private var isHandshakeRunning = false
    private var sentOffset = 0
    /// The total number of bytes that the kernel has accepted. Remains valid after the channel closes.
    package private(set) var totalBytesSent: UInt64 = 0
    package var totalBytesWritten: UInt64 { totalBytesSent + UInt64(unsentBytes) }
    private var isFlushScheduled = false
    private var wasFull = false
    private var readingPaused = false
    private var hasInputEnded = false
    private var closesWhenSent = false

    /// `isOutputFull` is true above this many unsent bytes. `outputDrained()` is called when they fall to half of it.
    package var highWaterBytes: Int = 1 << 20
    /// A limit on unsent output, shared with other channels. While it is exhausted, `isOutputFull` is true above
    /// `smallBufferBytes`.
    package var outputBudget: OutputBudget? {
        didSet {
            oldValue?.adjustUsedBytes(-bytesChargedToBudget)
            bytesChargedToBudget = 0
            updateBudgetCharge()
        }
    }
    private static let smallBufferBytes = 16 << 10
    private var bytesChargedToBudget = 0
    /// The time on the loop's clock since which the peer has accepted no pending output. Nil if no output is pending.
    package private(set) var outputStalledSinceMs: Int?

    /// Whether input stays readable if the peer hangs up while reading is paused. The channel otherwise closes at once.
    package var keepsInputAfterHangUp: Bool = false

    /// While this is above 0, output stays in the buffer.
    package var outputHoldCount: Int = 0 {
        didSet { if outputHoldCount == 0, isOpen, unsentBytes > 0 { scheduleFlush() } }
    }

    /// Takes ownership of the descriptor, which must be a connected stream socket. It may be in blocking mode, as
    /// libmariadb's are.
    package init(_ loop: EventLoop, _ descriptor: Int32) {
        self.loop = loop
        self.descriptor = descriptor
    }

    package convenience init(_ loop: EventLoop, _ connection: Connection) {
        self.init(loop, connection.descriptor)
        transport = connection.transport
        outputBuffer = connection.unsentTLSRecords
    }

    private static let handshakeTimeoutMs = 5000
    /// Called if the channel closes with `.tlsFailed`, before the handler is notified.
    package var onTLSFailure: (() -> Void)?

    /// Starts TLS as the initiating side. All further traffic goes through `transport`.
    package func startTLS(by transport: any Transport) {
        self.transport = transport
        startHandshakeTimeout()
        do throws(TransportError) { try transport.beginHandshake(into: &outputBuffer) } catch {
            return tearDown(.tlsFailed(error))
        }
        scheduleFlush()
    }

    /// Starts TLS as the accepting side.
    /// - Parameter bytes: The input that followed the peer's TLS request. An attacker may have injected it, so it is
    ///   never treated as plaintext.
    package func acceptTLS(by transport: any Transport, _ bytes: [UInt8]) {
        self.transport = transport
        isTLSServer = true
        startHandshakeTimeout()
        if !bytes.isEmpty { runHandshakeStep(transport, bytes) }
    }

    private func runHandshakeStep(_ own: any Transport, _ bytes: [UInt8]) {
        let step = HandshakeStep(own, bytes)
        transport = step
        isHandshakeRunning = true
        setInterest(.readable, false)
        step.run(beside: loop) { [self] outcome in
            guard isOpen else { return }
            transport = outcome.transport
            isHandshakeRunning = false
            setInterest(.readable, !readingPaused)
            outputBuffer += outcome.replyRecords
            if let error = outcome.error { return sendAlertAndClose(error) }
            outcome.plaintext.withUnsafeBytes { deliverPlaintext($0, isLast: outcome.isEndOfStream) }
        }
    }

    private func startHandshakeTimeout() {
        // Captures `self` strongly, because a weak reference would slow down every use of the channel.
        loop.after(milliseconds: Self.handshakeTimeoutMs) { [self] in
            if !(transport?.isHandshakeComplete ?? true) { fail(TransportError("the TLS handshake timed out")) }
        }
    }

    deinit {
        precondition(descriptor < 0, "a channel is closed before it is released")
    }

    /// Starts reading and delivering events to `handler`.
    package func start(_ handler: any ChannelHandler) throws(SystemError) {
        precondition(watchID == nil, "a channel starts once")
        self.handler = handler
        watchedEvents = readingPaused ? [] : [.readable]
        do {
            watchID = try loop.watch(descriptor, for: watchedEvents, self)
            if !outputBuffer.isEmpty { scheduleFlush() }
        } catch {
            Glibc.close(descriptor)
            descriptor = -1
            self.handler = nil
            throw error
        }
    }

    package func replaceHandler(to handler: any ChannelHandler) { self.handler = handler }

    /// Detaches the connection so that the caller can move it to another loop. Returns nil if the channel is closed.
    /// Unsent data is dropped, and the handler is not notified.
    package func detachConnection() -> Connection? {
        guard isOpen, let watchID else { return nil }
        loop.unwatch(watchID, descriptor)
        // Keep pending TLS records: without them, the peer could not decrypt later ones.
        let given = Connection(
            descriptor,
            transport,
            unsent: transport == nil ? [] : Array(outputBuffer[sentOffset...])
        )
        descriptor = -1
        transport = nil
        self.watchID = nil
        handler = nil
        outputBuffer = []
        pendingPlaintext = []
        sentOffset = 0
        outputBudget = nil
        return given
    }

    package var isOpen: Bool { descriptor >= 0 }
    /// False once the channel is closed or closing.
    package var acceptsWrites: Bool { isOpen && !closesWhenSent }

    package var isUnixSocket: Bool { PeerHost.isUnixSocket(descriptor) }

    package var unsentBytes: Int { outputBuffer.count - sentOffset + pendingPlaintext.count }

    /// Whether the producer should pause. After this returns true, the handler's `outputDrained()` is called once the
    /// buffer has drained.
    package var isOutputFull: Bool {
        let isFull =
            unsentBytes > highWaterBytes || unsentBytes > Self.smallBufferBytes && outputBudget?.isExhausted ?? false
        if isFull { wasFull = true }
        return isFull
    }

    private func updateBudgetCharge() {
        let bytes = max(0, unsentBytes - Self.smallBufferBytes)
        guard let outputBudget, bytes != bytesChargedToBudget else { return }
        outputBudget.adjustUsedBytes(bytes - bytesChargedToBudget)
        bytesChargedToBudget = bytes
    }

    // MARK: Sending

    /// Calls `fill` to append directly to the output buffer.
    package func write(_ fill: (inout [UInt8]) -> Void) {
        guard acceptsWrites else { return }
        if transport == nil { fill(&outputBuffer) } else { fill(&pendingPlaintext) }
        updateBudgetCharge()
        scheduleFlush()
    }

    package func write(_ bytes: [UInt8]) { write { $0.append(contentsOf: bytes) } }

    package func write(_ bytes: UnsafeRawBufferPointer) { write { $0.append(contentsOf: bytes) } }

    private func scheduleFlush() {
        // A full buffer is flushed immediately instead of at the end of the loop iteration. Otherwise a handler that
        // writes until the buffer is full would never see it drain.
        if isOutputFull, !watchedEvents.contains(.writable) { flush() }
        guard isOpen, !isFlushScheduled, !watchedEvents.contains(.writable) else { return }
        isFlushScheduled = true
        loop.runAtIterationEnd(self)
    }

    package func loopIterationEnded() {
        isFlushScheduled = false
        flushNow()
    }

    /// Sends as much as the kernel accepts, without waiting for the end of the loop iteration.
    package func flushNow() { if isOpen, !watchedEvents.contains(.writable) { flush() } }

    private func flush() {
        guard outputHoldCount == 0 else { return setInterest(.writable, false) }
        let before = totalBytesSent
        guard encryptPendingPlaintext() else { return }
        while sentOffset < outputBuffer.count {
            let count = outputBuffer.withUnsafeBytes {
                send(
                    descriptor,
                    $0.baseAddress.map { $0 + sentOffset },
                    outputBuffer.count - sentOffset,
                    Self.sendFlags
                )
            }
            if count < 0 {
                if errno == EINTR { continue }
                if errno == EAGAIN { break }
                return tearDown(errno == EPIPE || errno == ECONNRESET ? .closedByPeer : .failed(SystemError("send")))
            }
            sentOffset += count
            totalBytesSent += UInt64(count)
        }
        discardSentBytes()
        updateBudgetCharge()
        if outputBuffer.isEmpty {
            outputStalledSinceMs = nil
        } else if outputStalledSinceMs == nil || totalBytesSent > before {
            outputStalledSinceMs = EventLoop.nowMs()
        }
        if unsentBytes == 0, closesWhenSent { return tearDown(.closedLocally) }
        setInterest(.writable, !outputBuffer.isEmpty)
        if wasFull, unsentBytes <= highWaterBytes / 2 {
            wasFull = false
            handler?.outputDrained()
        }
    }

    /// Returns false if encryption failed, which closes the channel.
    private func encryptPendingPlaintext() -> Bool {
        guard let transport, transport.isHandshakeComplete, !pendingPlaintext.isEmpty else { return true }
        do throws(TransportError) { try transport.encrypt(pendingPlaintext, into: &outputBuffer) } catch {
            tearDown(.tlsFailed(error))
            return false
        }
        pendingPlaintext.removeAll(keepingCapacity: pendingPlaintext.capacity <= 16 << 10)
        return true
    }

    private func discardSentBytes() {
        if sentOffset == outputBuffer.count {
            // Free a buffer that grew for one large reply.
            outputBuffer.removeAll(keepingCapacity: outputBuffer.capacity <= 16 << 10)
            sentOffset = 0
        } else if sentOffset > 1 << 20, sentOffset > outputBuffer.count / 2 {
            outputBuffer.removeSubrange(0..<sentOffset)
            sentOffset = 0
        }
    }

    // MARK: Receiving

    package func pauseReading() {
        readingPaused = true
        setInterest(.readable, false)
    }

    package func resumeReading() {
        readingPaused = false
        if shouldRead { setInterest(.readable, true) }
        guard isOpen, keepsInputAfterHangUp, watchID == nil else { return }
        do throws(SystemError) { watchID = try loop.watch(descriptor, for: watchedEvents, self) } catch {
            tearDown(.failed(error))
        }
    }

    private var shouldRead: Bool { !readingPaused && !hasInputEnded && !isHandshakeRunning }

    private func setInterest(_ what: Readiness, _ on: Bool) {
        let new = on ? watchedEvents.union(what) : watchedEvents.subtracting(what)
        guard new != watchedEvents, isOpen else { return }
        watchedEvents = new
        if let watchID { loop.changeInterest(watchID, of: descriptor, to: new) }
    }

    package func handleReadiness(_ ready: Readiness) {
        if ready.contains(.readable) || (ready.contains(.hangUp) && shouldRead) { readAvailable() }
        if isOpen, ready.contains(.writable) { flush() }
        // epoll repeats errors and hang-ups as long as the descriptor is watched, so the channel must close here or the
        // loop would spin.
        guard isOpen, !ready.isDisjoint(with: [.error, .hangUp]), !shouldRead || ready.contains(.error) else { return }
        if keepsInputAfterHangUp, readingPaused, !ready.contains(.error), let watched = watchID.take() {
            return loop.unwatch(watched, descriptor)
        }
        tearDown(closeReasonFromSocket())
    }

    private func readAvailable() {
        for _ in 0..<Self.readsPerEvent {
            guard isOpen, shouldRead else { return }
            let count = recv(descriptor, loop.readBuffer.baseAddress, loop.readBuffer.count, Int32(MSG_DONTWAIT))
            if count > 0 {
                processInput(UnsafeRawBufferPointer(rebasing: loop.readBuffer[..<count]))
                if count < loop.readBuffer.count { return }
            } else if count == 0 {
                // A TLS peer ends its input with close_notify. An EOF without it may have truncated a request, so treat
                // that as a lost connection.
                if let transport, transport.isHandshakeComplete { return tearDown(.closedByPeer) }
                endInput()
            } else if errno == EAGAIN {
                return
            } else if errno != EINTR {
                return tearDown(errno == ECONNRESET ? .closedByPeer : .failed(SystemError("read")))
            }
        }
    }

    private static let firstByteOfTLS: UInt8 = 0x16

    private func processInput(_ bytes: UnsafeRawBufferPointer) {
        if let makeTLSTransport {
            self.makeTLSTransport = nil
            if transport == nil, bytes.first == Self.firstByteOfTLS, let offered = makeTLSTransport() {
                return acceptTLS(by: offered, Array(bytes))
            }
        }
        guard let transport else { return handler?.received(bytes) ?? () }
        if isTLSServer, !transport.isHandshakeComplete { return runHandshakeStep(transport, Array(bytes)) }
        do throws(TransportError) {
            let found = try transport.decrypt(bytes, into: loop.plaintextBuffer, answering: &outputBuffer)
            deliverPlaintext(
                UnsafeRawBufferPointer(rebasing: loop.plaintextBuffer[..<found.count]),
                isLast: found.isEndOfStream
            )
        } catch {
            sendAlertAndClose(error)
        }
    }

    private func deliverPlaintext(_ bytes: UnsafeRawBufferPointer, isLast: Bool) {
        if unsentBytes > 0 { scheduleFlush() }
        if !bytes.isEmpty { handler?.received(bytes) }
        if isLast, isOpen, !hasInputEnded { endInput() }
    }

    private func sendAlertAndClose(_ error: TransportError) {
        flush()
        tearDown(.tlsFailed(error))
    }

    private func endInput() {
        if let transport, !transport.isHandshakeComplete {
            return fail(TransportError("the peer closed the connection during the TLS handshake"))
        }
        hasInputEnded = true
        setInterest(.readable, false)
        handler?.inputEnded()
    }

    private func closeReasonFromSocket() -> ChannelCloseReason {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        return code == 0 || code == ECONNRESET || code == EPIPE ? .closedByPeer : .failed(SystemError("socket", code))
    }

    // MARK: Peer liveness

    /// Checks periodically whether the peer has closed its socket completely, and then closes the channel even if
    /// requests are pending. Call after `inputEnded()`, which does not distinguish a close from a half-close.
    package func closeWhenPeerIsGone() {
        guard isOpen else { return }
        KeepAlive.forHalfClosedPeer.set(on: descriptor)
        schedulePeerCheck()
    }

    private func schedulePeerCheck() {
        loop.after(milliseconds: Self.peerCheckIntervalMs) { [weak self] in
            guard let self, self.isOpen else { return }
            PeerLiveness.checkWhetherPeerClosed(self.loop, self.descriptor) { [weak self] gone in
                guard let self, self.isOpen else { return }
                if gone { self.tearDown(.closedByPeer) } else { self.schedulePeerCheck() }
            }
        }
    }

    // MARK: Closing

    /// Closes the channel once all output is sent, or after `closeTimeoutMs` at the latest. Later writes are dropped.
    package func closeWhenSent() {
        guard isOpen, !closesWhenSent else { return }
        closesWhenSent = true
        // If an incoming TLS handshake is unfinished, close now: a final message is not worth the cost of the
        // handshake.
        if unsentBytes == 0 || isTLSServer && transport?.isHandshakeComplete == false {
            return tearDown(.closedLocally)
        }
        // The timer retains the channel, which must not be released before it is closed.
        loop.after(milliseconds: Self.closeTimeoutMs) { self.close() }
    }

    /// Makes one attempt to send a final message before `close()`. Bytes that the kernel does not accept immediately
    /// are lost.
    package func sendBestEffort(_ bytes: [UInt8]) {
        guard isOpen, unsentBytes == 0, transport == nil else { return }
        _ = bytes.withUnsafeBytes { send(descriptor, $0.baseAddress, $0.count, Self.sendFlags) }
    }

    package func fail(_ error: TransportError) { tearDown(.tlsFailed(error)) }

    /// Closes the channel immediately and drops unsent output.
    package func close() { tearDown(.closedLocally) }

    private func tearDown(_ how: ChannelCloseReason) {
        guard isOpen else { return }
        if how == .closedLocally, unsentBytes == 0, let transport {
            transport.appendCloseNotify(into: &outputBuffer)
            _ = send(descriptor, outputBuffer, outputBuffer.count, Self.sendFlags)
        }
        if let watchID { loop.unwatch(watchID, descriptor) }
        Glibc.close(descriptor)
        descriptor = -1
        watchID = nil
        if case .tlsFailed = how { onTLSFailure?() }
        outputBuffer = []
        pendingPlaintext = []
        transport = nil
        makeTLSTransport = nil
        onTLSFailure = nil
        sentOffset = 0
        outputBudget = nil
        let handler = self.handler
        self.handler = nil
        handler?.channelClosed(how)
    }
}
