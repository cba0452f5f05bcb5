import ClusterModel
import Digests
import Dispatch
import EventLoop
import MySQLProtocol

/// Turns the events of one of the node's own log files into the payloads of a binlog dump. It stops when it is
/// released.
final class RetainedDump {
    private static let readQueue: DispatchQueue = DispatchQueue(label: "ddbnode.retained-dump")
    /// The offset of the length in an event's header.
    private static let lengthOffset: Int = 9

    private let loop: EventLoop
    private let events: RetainedEvents
    private let sendsAnnotations: Bool
    private let send: ([[UInt8]]) -> Bool
    private let ended: (StepResult) -> Void
    private var filter = DumpFilter()
    private var heldAnnotation: [UInt8]?
    private var isReading: Bool = false

    /// - Parameters:
    ///   - send: returns false to pause until `resume()`.
    ///   - ended: is called after a failure, or at the end of the file.
    init(
        _ loop: EventLoop,
        _ events: RetainedEvents,
        sendsAnnotations: Bool,
        send: @escaping ([[UInt8]]) -> Bool,
        ended: @escaping (StepResult) -> Void
    ) {
        self.loop = loop
        self.events = events
        self.sendsAnnotations = sendsAnnotations
        self.send = send
        self.ended = ended
    }

    func resume() {
        guard !isReading else { return }
        isReading = true
        let promise = loop.makePromise { [weak self] (result: Result<[UInt8], any Error>) in self?.handle(result) }
        Self.readQueue.async { [events] in promise.fulfill(Result { try events.read() }) }
    }

    private func handle(_ result: Result<[UInt8], any Error>) {
        switch result {
        case .failure(let error): ended(.failure("\(error)"))
        case .success(let bytes) where bytes.isEmpty: ended(.succeeded)
        case .success(let bytes):
            let hasRoom = send(payloads(of: bytes))
            isReading = false
            if hasRoom { resume() }
        }
    }

    private func payloads(of bytes: [UInt8]) -> [[UInt8]] {
        var rest: ArraySlice<UInt8> = bytes[...]
        var result: [[UInt8]] = []
        while !rest.isEmpty {
            let length = rest.dropFirst(Self.lengthOffset).prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
            let payload = [0] + rest.prefix(length)
            rest = rest.dropFirst(length)
            switch payload.withUnsafeBytes({ filter.verdict($0) }) {
            case .send: result += [heldAnnotation.take(), payload].compactMap { $0 }
            case .hold: heldAnnotation = sendsAnnotations ? payload : nil
            case .drop: heldAnnotation = nil
            case .neutralize:
                result.append(payload.withUnsafeBytes { DumpFilter.neutralized($0) { Digests.crc32(0, $0) } })
            }
        }
        return result
    }
}
