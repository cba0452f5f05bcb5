import ComponentHarness
import Dispatch
import EventLoop
import Glibc
import Synchronization
import SystemIO
import Testing

@Suite(.serialized)
struct HostAddressesTests {
    /// A name server that answers only when the test lets it.
    private final class NameServer: Sendable {
        let lookups = Atomic(0)
        private let answers = Mutex<[HostAddresses.Answer]>([])
        private let available = DispatchSemaphore(value: 0)

        func makeAddresses() -> HostAddresses {
            HostAddresses { [self] _ throws(SystemError) in
                lookups.add(1, ordering: .relaxed)
                available.wait()
                return try answers.withLock { $0.removeFirst() }.get()
            }
        }

        func reply(_ answer: HostAddresses.Answer) {
            answers.withLock { $0.append(answer) }
            available.signal()
        }
    }

    private func resolve(_ addresses: HostAddresses, _ host: String, _ policy: HostAddresses.Policy = .lookUpFirst)
        async throws -> [String]?
    {
        try await answer("the addresses") { loop, done in
            addresses.resolve(host, policy, on: loop) { done(try? $0.get()) }
        }
    }

    @Test func `the last address is used while one slow lookup runs, and its answer afterwards`() async throws {
        let server = NameServer()
        let addresses = server.makeAddresses()
        addresses.restore(["10.0.0.1"], of: "db1")
        for _ in 0..<3 { #expect(try await resolve(addresses, "db1") == ["10.0.0.1"]) }
        server.reply(.success(["10.0.0.2"]))
        try await until("the lookup ends") { addresses.lastAddresses(of: "db1") == ["10.0.0.2"] }
        addresses.restore(["10.0.0.1"], of: "db1")
        #expect(try await resolve(addresses, "db1", .lastKnown) == ["10.0.0.2"])
        #expect(try await resolve(addresses, "10.0.0.9") == ["10.0.0.9"])
        let lookups = server.lookups.load(ordering: .relaxed)
        #expect(lookups == 1)
    }

    @Test func `a failed lookup is an error only if no address is known`() async throws {
        let server = NameServer()
        let addresses = server.makeAddresses()
        let failure = HostAddresses.Answer.failure(SystemError("look up", EAGAIN))
        for (reply, expected) in [(failure, nil), (.success(["10.0.0.1"]), ["10.0.0.1"]), (failure, ["10.0.0.1"])] {
            server.reply(reply)
            #expect(try await resolve(addresses, "db1") == expected)
        }
        try await until("the failure is recorded") { addresses.lastError(of: "db1") != nil }
        server.reply(failure)
        #expect(try await resolve(addresses, "db1", .current) == nil)
    }
}
