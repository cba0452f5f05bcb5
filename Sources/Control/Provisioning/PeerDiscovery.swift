import ByteCoding
import ClusterModel
import Consensus
import Console
import Digests
import EventLoop
import Glibc
import NodeConfig
import NodeLogging
import Synchronization
import SystemIO
import TLS

/// Drives `PeerBootstrap` before the node starts: it asks the peers for their `.status`, and answers theirs on the
/// node's port.
struct PeerDiscovery {
    private static let roundPauseMs: Int = 300
    private static let statusField: String = "bootstrap"
    private static let noVoteWord: Substring = "no-vote"

    let settings: NodeSettings
    let own: NodeAddress
    let listen: NodeAddress
    let log: NodeLog

    private var sortedPeers: [String] { settings.peers.map(\.description).sorted() }
    /// Peers that disagree about the list could each find a founder, so they do not count each other's answers.
    private var listDigest: String {
        Hex.encode(Array(Digests.sha256(Array(sortedPeers.joined(separator: " ").utf8)).prefix(8)))
    }

    /// Blocks until a cluster exists or this node must found it. Returns the peer to join through, or nil for the
    /// founder.
    func run() throws(SystemError) -> NodeAddress? {
        let vote: String = settings.failover.votes ? "" : " " + Self.noVoteWord
        let reply =
            """
            ROWS name\tvalue\ncluster\t\(settings.cluster.name)\n\(Self.statusField)\t\(listDigest) \
            \(UInt64.random(in: 0 ... .max))\(vote)\n\\. rows=2\n
            """
        let responder = try StatusResponder(
            at: listen,
            secret: settings.cluster.secret?.bytes,
            reply: Array(reply.utf8)
        )
        defer { responder.stop() }
        let others = settings.peers.filter { $0 != own }.sorted { $0.description < $1.description }
        var machine = PeerBootstrap(
            earlierPeerCount: others.count { $0.description < own.description },
            votes: settings.failover.votes
        )
        var reported = ""
        while true {
            let answers = others.map(ask)
            switch machine.roundEnded(answers.map(\.answer)) {
            case .bootstrap: return nil
            case .join(let index): return others[index]
            case .wait: break
            }
            let state = zip(others, answers).map { "\($0): \($1.detail)" }.joined(separator: "; ")
            if state != reported {
                log.notice(
                    "waiting for a member of the cluster, or for all peers in order to bootstrap it",
                    ["peers": state]
                )
            }
            reported = state
            SystemThread.pause(milliseconds: Self.roundPauseMs)
        }
    }

    private func ask(_ peer: NodeAddress) -> (answer: PeerBootstrap.Answer, detail: String) {
        ServiceNotifier.reportAlive(status: "The node waits for its peers.")
        var tls = ConsoleTLS()
        tls.clusterSecret = settings.cluster.secret?.bytes
        let status: CommandConnection.Reply
        do throws(CommandConnection.Failure) {
            status = try CommandConnection.open(NodeAccess(.address(peer), tls: tls.clusterSecret == nil ? nil : tls))
                .request(".status")
        } catch { return (.undecided, error.reason) }
        guard status["cluster"] == settings.cluster.name else { return (.undecided, "it has another cluster.name") }
        if let words = status[Self.statusField]?.split(separator: " ") {
            guard words.count >= 2, words[0] == listDigest, let process = UInt64(words[1]) else {
                return (.undecided, "it has another list of peers")
            }
            let votes: Bool = words.last != Self.noVoteWord
            return (
                .empty(process: process, votes: votes),
                votes ? "it is empty" : "it is empty, and founds no cluster because failover.votes is false"
            )
        }
        guard status["first_start"] == nil else { return (.undecided, "it runs the first-start scripts") }
        let members: String = status["members"] ?? "-"
        return members == "-" ? (.undecided, "it is starting") : (.member, "it is a member")
    }
}

/// Answers `.ping` and `.status` with fixed replies, one connection at a time.
private final class StatusResponder: Sendable {
    private static let connectionMs: Int = 2000

    private let listener: Int32
    private let secret: [UInt8]?
    private let reply: [UInt8]
    private let isStopping: Atomic<Bool> = Atomic(false)
    private let hasStopped: Atomic<Bool> = Atomic(false)

    init(at address: NodeAddress, secret: [UInt8]?, reply: [UInt8]) throws(SystemError) {
        listener = try Listener.BoundSocket(host: address.host, port: address.port).descriptor
        self.secret = secret
        self.reply = reply
        if let code = SystemThread.spawn({ self.acceptUntilStopped() }) { throw SystemError("pthread_create", code) }
    }

    /// When this returns, the port is free and no further answer is sent.
    func stop() {
        isStopping.store(true, ordering: .sequentiallyConsistent)
        while !hasStopped.load(ordering: .sequentiallyConsistent) { SystemThread.pause(milliseconds: 10) }
    }

    private func isReadable(_ descriptor: Int32) -> Bool {
        var watched = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&watched, 1, 50) > 0
    }

    private func acceptUntilStopped() {
        while !isStopping.load(ordering: .sequentiallyConsistent) {
            guard isReadable(listener) else { continue }
            let client: Int32 = accept(listener, nil, nil)
            guard client >= 0 else { continue }
            _ = fcntl(client, F_SETFL, O_NONBLOCK)
            try? serve(client)
            close(client)
        }
        close(listener)
        hasStopped.store(true, ordering: .sequentiallyConsistent)
    }

    private func serve(_ client: Int32) throws {
        let tls = try secret.map {
            BlockingTransport(try TLSContext.forIncoming(nil, [ClusterKey(secret: $0)]).makeTransport())
        }
        var buffer: [UInt8] = Array(repeating: 0, count: 4096)
        var line: [UInt8] = []
        let deadline = ContinuousClock.now + .milliseconds(Self.connectionMs)
        while ContinuousClock.now < deadline, line.count < buffer.count {
            guard isReadable(client) else { continue }
            let count = read(client, &buffer, buffer.count)
            guard count > 0 else { return }
            let opened = try tls?.decrypt(buffer[..<count])
            try FileIO.write(opened?.replyRecords ?? [], to: client)
            line += opened?.plaintext ?? Array(buffer[..<count])
            guard line.last == 0x0A else { continue }
            let isPing = line.elementsEqual(".ping\n".utf8)
            let refusal = Array(
                "ERR NOT-READY HY000 this node waits for its peers; its log names the missing ones\n".utf8
            )
            let answer = isPing ? Array("OK pong\n".utf8) : line.elementsEqual(".status\n".utf8) ? reply : refusal
            try FileIO.write(try tls?.encrypt(answer) ?? answer, to: client)
            guard isPing else { return }
            line = []
        }
    }
}
