import BlockingClient
import Synchronization

@testable import BackupRepository

/// A store with pages of 50 names, which can fail and lie at random, and counts its requests.
final class MemoryStore: ObjectStore {
    struct Behaviour {
        /// The share of requests that meet each kind of fault.
        var faultShare = 0.0
        var refusesDeletions = false
        var refusesOverwrites = true
        var hidden: Set<String> = []
        var dice = Dice(seed: 1)
        var requestCount = 0
        var overwritten: [String] = []
    }

    let objects = Mutex<[String: [UInt8]]>([:])
    let behaviour = Mutex(Behaviour())
    let recheckPausesMs = [0, 0, 0, 0]

    var names: [String] { objects.withLock { $0.keys.sorted() } }

    private func isFaulty() -> Bool { behaviour.withLock { Double.random(in: 0..<1, using: &$0.dice) < $0.faultShare } }

    /// A request can fail before or after its effect.
    private func request<Value>(_ effect: () throws(OperationFailure) -> Value) throws(OperationFailure) -> Value {
        behaviour.withLock { $0.requestCount += 1 }
        if isFaulty(), isFaulty() { throw .transient("the request was lost") }
        let value = try effect()
        if isFaulty(), isFaulty() { throw .transient("the reply was lost") }
        return value
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure) {
        try request { () throws(OperationFailure) in
            if objects.withLock({ $0[name] != nil }) {
                behaviour.withLock { $0.overwritten.append(name) }
                if behaviour.withLock({ $0.refusesOverwrites }) { throw OperationFailure(.refused, "\(name) exists") }
            }
            objects.withLock { $0[name] = bytes }
        }
    }

    func get(_ name: String) throws(OperationFailure) -> [UInt8]? {
        try request {
            isFaulty() || behaviour.withLock { $0.hidden.contains(name) } ? nil : objects.withLock { $0[name] }
        }
    }

    func remove(_ name: String) throws(OperationFailure) {
        if behaviour.withLock({ $0.refusesDeletions }) { throw OperationFailure(.refused, "\(name) is locked") }
        try request { objects.withLock { $0[name] = nil } }
    }

    func list(_ directory: String, after name: String, continuing token: String?) throws(OperationFailure) -> ObjectPage
    {
        try request {
            let prefix = directory + "/"
            let entries = objects.withLock { $0.keys.filter { $0.hasPrefix(prefix) } }.map {
                String(decoding: $0.utf8.dropFirst(prefix.utf8.count).prefix { $0 != 0x2F }, as: UTF8.self)
            }
            let all = Set(entries).filter { $0 > token ?? name }.sorted()
            let page = Array(all.prefix(50))
            guard isFaulty() else { return ObjectPage(names: page, next: all.count > page.count ? page.last : nil) }
            return behaviour.withLock { state in ObjectPage(names: page.filter { _ in Bool.random(using: &state.dice) })
            }
        }
    }
}

/// SplitMix64.
struct Dice: RandomNumberGenerator {
    var seed: UInt64

    mutating func next() -> UInt64 {
        seed &+= 0x9E37_79B9_7F4A_7C15
        let mixed = (seed ^ seed >> 30) &* 0xBF58_476D_1CE4_E5B9
        let again = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
        return again ^ again >> 31
    }
}
