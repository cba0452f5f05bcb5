import Glibc
package import SystemIO

/// Opens one outgoing TCP connection.
package final class Dialer: DescriptorWatcher {
    private let loop: EventLoop
    private var remainingAddresses: ArraySlice<SocketAddress> = []
    private var descriptor: Int32 = -1
    private var watchID: WatchID?
    private var timeoutTimer: TimerID?
    private var done: ((Result<Int32, SystemError>) -> Void)?

    /// Tries each address of `host` in turn, within a total of `timeoutMs`. Calls `done` once unless `cancel()` is
    /// called first. On success, `owner` takes ownership of the connected, non-blocking socket. If `owner` has been
    /// released, the socket is closed and `done` is not called.
    package init<Owner: AnyObject>(
        _ loop: EventLoop,
        for owner: Owner,
        host: String,
        port: UInt16,
        _ policy: HostAddresses.Policy = .lookUpFirst,
        timeoutMs: Int,
        done: @escaping (Owner, Result<Int32, SystemError>) -> Void
    ) {
        self.loop = loop
        self.done = { [weak owner] result in
            if let owner { return done(owner, result) }
            if case .success(let descriptor) = result { close(descriptor) }
        }
        timeoutTimer = loop.after(milliseconds: timeoutMs) { [weak self] in
            self?.finish(.failure(SystemError("connect", ETIMEDOUT)))
        }
        HostAddresses.shared.resolve(host, policy, on: loop) { [weak self] result in
            self?.handleResolution(result.map { $0.compactMap { Resolver.address(numeric: $0, port: port) } })
        }
    }

    private func handleResolution(_ result: Result<[SocketAddress], SystemError>) {
        guard done != nil else { return }
        switch result {
        case .failure(let error): finish(.failure(error))
        case .success(let list):
            remainingAddresses = list[...]
            tryNextAddress(after: SystemError("connect", EADDRNOTAVAIL))
        }
    }

    private func tryNextAddress(after failure: SystemError) {
        guard let address = remainingAddresses.popFirst() else { return finish(.failure(failure)) }
        descriptor = socket(
            address.family,
            Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue),
            0
        )
        guard descriptor >= 0 else { return finish(.failure(SystemError("socket"))) }
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
        KeepAlive.forOutgoing.set(on: descriptor)
        if address.withPointer({ connect(descriptor, $0, $1) }) != 0, errno != EINPROGRESS {
            return abandonAttempt(SystemError("connect"))
        }
        do { watchID = try loop.watch(descriptor, for: .writable, self) } catch { abandonAttempt(error) }
    }

    package func handleReadiness(_ ready: Readiness) {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        if code != 0 { return abandonAttempt(SystemError("connect", code)) }
        let connected = descriptor
        unwatchSocket()
        descriptor = -1
        finish(.success(connected))
    }

    private func abandonAttempt(_ failure: SystemError) {
        closeAttempt()
        tryNextAddress(after: failure)
    }

    private func unwatchSocket() {
        if let watchID { loop.unwatch(watchID, descriptor) }
        watchID = nil
    }

    private func closeAttempt() {
        guard descriptor >= 0 else { return }
        unwatchSocket()
        close(descriptor)
        descriptor = -1
    }

    private func finish(_ result: Result<Int32, SystemError>) {
        loop.cancel(timeoutTimer)
        closeAttempt()
        let done = self.done
        self.done = nil
        done?(result)
    }

    /// Cancels the attempt without calling `done`.
    package func cancel() {
        done = nil
        loop.cancel(timeoutTimer)
        closeAttempt()
    }
}
