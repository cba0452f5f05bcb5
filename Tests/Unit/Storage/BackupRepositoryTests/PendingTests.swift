import BlockingClient
import Foundation
import Testing

struct PendingTests {
    /// A pool would use its threads again, and keep those of a burst.
    @Test func `no thread serves a second request to a store`() throws {
        let threads = try (0..<200).concurrentMap { _ in
            try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/thread-self")
        }
        #expect(Set(threads.compactMap(\.self)).count == 200)
    }
}
