import Dispatch
import Synchronization
package import SystemIO

/// Looks host names up without blocking a loop, and keeps each name's last addresses for when a lookup is slow or
/// fails.
///
/// An outdated address is safe, because every connection between nodes checks the identity of the other end.
package final class HostAddresses: Sendable {
    /// Numeric addresses, in the order to try them.
    package typealias Answer = Result<[String], SystemError>

    package enum Policy: Sendable {
        /// A lookup begins, and the last addresses are used unless it succeeds quickly.
        case lookUpFirst
        /// A lookup begins only if no address is known.
        case lastKnown
        /// Only a lookup counts. This is for a database, whose identity is not checked.
        case current
    }

    private struct Entry {
        var addresses: [String] = []
        /// The start of the running lookup. A name has only one at a time.
        var lookupBeganMs: Int?
        var waiters: [@Sendable (Answer) -> Void] = []
        var lastError: SystemError?
    }

    package static let shared: HostAddresses = HostAddresses { host throws(SystemError) in
        try Resolver.addresses(host: host, port: 0).compactMap(\.numericHost)
    }

    /// A lookup counts as slow after this time, which is far below every election timeout.
    private static let patienceMs: Int = 50
    /// A listener keeps its address until the process ends, so it waits longer.
    private static let listenerPatienceMs: Int = 1000
    /// Further names are looked up each time.
    private static let namesMax: Int = 1024

    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.resolver", attributes: .concurrent)
    private let entries: Mutex<[String: Entry]> = Mutex([:])
    private let lookUp: @Sendable (String) throws(SystemError) -> [String]

    /// - Parameter lookUp: it may block.
    package init(lookUp: @escaping @Sendable (String) throws(SystemError) -> [String]) { self.lookUp = lookUp }

    package static func isNumeric(_ host: String) -> Bool { Resolver.address(numeric: host, port: 0) != nil }

    package func lastAddresses(of host: String) -> [String] { entries.withLock { $0[host]?.addresses ?? [] } }

    /// The error of the name's last lookup, or nil if that has succeeded.
    package func lastError(of host: String) -> SystemError? { entries.withLock { $0[host]?.lastError } }

    /// Adds addresses that an earlier process has found, unless this one has newer ones.
    package func restore(_ addresses: [String], of host: String) {
        entries.withLock { if $0[host]?.addresses.isEmpty ?? true { $0[host, default: Entry()].addresses = addresses } }
    }

    /// Begins a lookup, unless one is running.
    package func refresh(_ host: String) { _ = beginLookup(of: host) { _ in } }

    /// Calls `done` once on the loop, and never before this returns. Without a known address, only the resolver's
    /// timeout applies.
    package func resolve(_ host: String, _ policy: Policy, on loop: EventLoop, done: @escaping (Answer) -> Void) {
        let isNumeric: Bool = Self.isNumeric(host)
        let known: [String] = isNumeric ? [host] : lastAddresses(of: host)
        let promise: LoopPromise<Answer> = loop.makePromise(done)
        if policy == .current, !isNumeric {
            _ = beginLookup(of: host) { [self] result in
                promise.fulfill(lastError(of: host).map { .failure($0) } ?? result)
            }
            return
        }
        guard known.isEmpty || !isNumeric && policy == .lookUpFirst else { return promise.fulfill(.success(known)) }
        let isAnswered: Mutex<Bool> = Mutex(false)
        let answer: @Sendable (Answer) -> Void = { result in
            if !isAnswered.withLock({ exchange(&$0, with: true) }) { promise.fulfill(result) }
        }
        let waitMs: Int = Self.patienceMs - beginLookup(of: host, waiter: answer)
        if !known.isEmpty { loop.after(milliseconds: waitMs) { answer(.success(known)) } }
    }

    /// The blocking form of `resolve`, for a listener.
    ///
    /// - Parameter mayBeOutdated: whether the last addresses are used if the lookup is slow.
    func addresses(of host: String, mayBeOutdated: Bool) throws(SystemError) -> [String] {
        guard !Self.isNumeric(host) else { return [host] }
        let known: [String] = lastAddresses(of: host)
        let found: Mutex<Answer> = Mutex(.success(known))
        let ended: DispatchSemaphore = DispatchSemaphore(value: 0)
        let elapsedMs: Int = beginLookup(of: host) { result in
            found.withLock { $0 = result }
            ended.signal()
        }
        _ = ended.wait(
            timeout: mayBeOutdated && !known.isEmpty
                ? .now() + .milliseconds(Self.listenerPatienceMs - elapsedMs) : .distantFuture
        )
        return try found.withLock(\.self).get()
    }

    /// Returns the time for which the lookup has been running.
    private func beginLookup(of host: String, waiter: @escaping @Sendable (Answer) -> Void) -> Int {
        let nowMs: Int = EventLoop.nowMs()
        let runningSinceMs: Int? = entries.withLock { entries in
            var entry: Entry = entries.removeValue(forKey: host) ?? Entry()
            defer { entries[host] = entry }
            entry.waiters.append(waiter)
            let earlier: Int? = entry.lookupBeganMs
            entry.lookupBeganMs = earlier ?? nowMs
            return earlier
        }
        if runningSinceMs == nil {
            queue.async { self.lookupEnded(host, Result { () throws(SystemError) in try self.lookUp(host) }) }
        }
        return nowMs - (runningSinceMs ?? nowMs)
    }

    private func lookupEnded(_ host: String, _ result: Answer) {
        let (waiters, answer): ([@Sendable (Answer) -> Void], Answer) = entries.withLock { entries in
            let old: Entry = entries.removeValue(forKey: host) ?? Entry()
            var new: Entry = Entry(addresses: old.addresses)
            do throws(SystemError) { new.addresses = try result.get() } catch { new.lastError = error }
            if entries.count < Self.namesMax { entries[host] = new }
            return (old.waiters, new.addresses.isEmpty ? result : .success(new.addresses))
        }
        for waiter in waiters { waiter(answer) }
    }
}
