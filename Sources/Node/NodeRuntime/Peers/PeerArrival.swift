import EventLoop
import NodeLogging

extension Node {
    private static let askersMax = 64

    /// A session turned out to be another node that asks.
    func peerArrived(_ connection: Connection, version: Int, rest: [UInt8]) {
        guard let channel = adopt(connection) else { return }
        guard version == 1, !isStopping, askers.values.count(where: \.hasGreeted) < Self.askersMax else {
            log.warning("a node that asks can't be served", ["version": "\(version)"])
            return channel.close()
        }
        do {
            let peer = try PeerServer(self, channel)
            channel.handOver(to: peer)
            peer.begin(rest: rest)
        } catch {
            log.error("a peer could not be answered", ["error": "\(error)"])
            channel.close()
        }
    }
}
