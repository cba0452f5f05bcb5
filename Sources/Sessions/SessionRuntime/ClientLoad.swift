import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import TextProtocol

/// What clients take of this node's memory, all together.
enum ClientLoad {
    /// So much of each client's requests is not counted: with all memory taken small requests are still served.
    static let freeBytes = 16 << 10
    /// A client that takes nothing of its replies for so long is gone, as for MariaDB itself (`net_write_timeout`).
    static let unreadMs = 60_000
}

extension ClientService {
    /// How many more bytes of requests a client may have held now.
    package var requestRoomBytes: Int { max(0, requestMemoryBytes - common.requestBytes) + ClientLoad.freeBytes }

    /// Who doesn't read what it asked for holds memory, and a connection of the database.
    func sweepUnread() {
        let old = EventLoop.nowMs() - ClientLoad.unreadMs
        for session in Array(sessions.values) where session.client?.stuckSinceMs.map({ $0 < old }) ?? false {
            log.warning("a client was disconnected that did not read its reply", ["ms": "\(ClientLoad.unreadMs)"])
            session.client?.close()
        }
        if common.output.isSpent { ranOut(of: .replyMemory) }
    }
}

/// What a session holds of requests, counted among all clients'.
extension ClientSession {
    func countRequests() {
        let held = max(0, (client?.unreadBytes ?? 0) + queue.heldBytes - ClientLoad.freeBytes)
        service.common.count(requestBytes: held - countedBytes)
        countedBytes = held
    }

    func fits(_ request: ClientRequest) -> Bool {
        let bytes = request.byteCount
        return bytes <= ClientLoad.freeBytes || service.common.requestBytes - countedBytes + bytes <= service.requestMemoryBytes
    }

    func refusedForMemory() -> ClientRequest {
        service.ranOut(of: .requestMemory)
        let most = service.requestMemoryBytes
        return .malformed(
            ReplyError(
                .memoryLimit,
                "the requests of all clients together take \(most) bytes (limits.allRequestBytes); this one was skipped, send it again later"))
    }

    /// It is no client any more, or gone.
    func dropRequests() {
        queue.drop()
        service.common.count(requestBytes: -countedBytes)
        countedBytes = 0
    }
}
