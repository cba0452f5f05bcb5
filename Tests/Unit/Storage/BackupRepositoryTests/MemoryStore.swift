import Synchronization

@testable import BackupRepository

final class MemoryStore: ObjectStore {
    let objects = Mutex<[String: [UInt8]]>([:])

    func put(_ name: String, _ bytes: [UInt8]) { objects.withLock { $0[name] = bytes } }
    func get(_ name: String) -> [UInt8]? { objects.withLock { $0[name] } }
    func remove(_ name: String) { objects.withLock { $0[name] = nil } }

    func list(_ directory: String) -> [String] {
        let names = objects.withLock { $0.keys.filter { $0.hasPrefix(directory + "/") } }
        return Set(names.map { String($0.dropFirst(directory.count + 1).prefix { $0 != "/" }) }).sorted()
    }
}
