import BinlogFormat
package import ClusterModel
import Digests
import Dispatch
package import EventLoop
package import MariaDBConnector
import MySQLProtocol
package import NodeLogging
package import NodeStorage
import Replication

/// Where the slave's own database replicates from: a listener on loopback that serves the journal as a MariaDB master would.
@LoopActor package final class LocalBinlogServer {
    /// The account the database's replica logs in with; the password lives as long as this process.
    package struct Login: Sendable {
        package let user: String
        package let password: String
    }

    private static let user = "ddbnode_relay"

    /// Connections of the database's replica. Others can't log in, and are gone after a second.
    private static let sessionsMax = 8
    private static let unprovenMax = 32
    private static let proofMs = 1000

    fileprivate let loop: EventLoop
    fileprivate let log: NodeLog
    fileprivate let journal: Journal
    package let login: Login
    private let unproven: Doorstep
    private var listener: Listener?
    private var sessions: [ObjectIdentifier: RelaySession] = [:]
    /// How many replicas have connected so far.
    package private(set) var lastConnection: UInt32 = 0
    package var port: UInt16 { listener?.port ?? 0 }

    /// The last sequence that the database may apply.
    package var limit: UInt64 = 0 {
        didSet { if limit > oldValue { journalGrew() } }
    }

    /// While set, no more than this is handed out, whatever the limit is; see `ApplyHold`.
    package var hold: UInt64? {
        didSet { journalGrew() }
    }

    /// The last sequence that may be handed out now.
    fileprivate var upTo: UInt64 { min(limit, hold ?? .max) }

    /// The journal no longer holds, or never held, what the database asked for.
    package var notReaching: (@LoopActor (Position) -> Void)?
    /// What the journal's file holds is not what was written to it.
    package var damaged: (@LoopActor () -> Void)?

    /// Which no ordinary user can listen on, and IANA has given to nobody.
    private static let privilegedPorts: ClosedRange<UInt16> = 954...988

    /// - Parameter isOutlived: the database lives on where this process is killed, and believes whoever has the port then.
    package init(_ loop: EventLoop, _ log: NodeLog, _ journal: Journal, isOutlived: Bool = false) throws {
        self.loop = loop
        self.log = log
        self.journal = journal
        unproven = Doorstep(loop, milliseconds: Self.proofMs)
        login = Login(user: Self.user, password: try Digests.randomHex(16))
        if isOutlived {
            for port in Self.privilegedPorts.shuffled() where listener == nil { listener = try? listen(on: port) }
            guard listener == nil else { return }
            log.warning(
                "local binlog server: should this node be killed, another user of the machine could take its port and feed the database; "
                    + "give the node CAP_NET_BIND_SERVICE")
        }
        listener = try listen(on: 0)
    }

    private func listen(on port: UInt16) throws -> Listener {
        try Listener(loop, host: "127.0.0.1", port: port) { [weak self] in
            self?.accepted($0)
        } exhausted: { [log] _ in
            log.warning("local binlog server: no descriptor left for the database's replica")
        }
    }

    private func accepted(_ descriptor: Int32) {
        let channel = Channel(loop, descriptor)
        lastConnection &+= 1
        do {
            let session = try RelaySession(self, channel, connectionID: lastConnection)
            try channel.start(session)
            sessions[ObjectIdentifier(session)] = session
            unproven.enter(session, placesMax: Self.unprovenMax) { [unowned session] _ in session.close() }
            session.begin()
        } catch {
            log.warning("local binlog server: the database's replica could not be served", ["error": "\(error)"])
            channel.close()
        }
    }

    /// More of the journal is durable.
    package func journalGrew() {
        for session in sessions.values { session.pump() }
    }

    /// It logged in; false when there is no room, which only the database itself can bring about.
    fileprivate func proved(_ session: RelaySession) -> Bool {
        unproven.leave(session)
        return sessions.count - unproven.count <= Self.sessionsMax
    }

    fileprivate func ended(_ session: RelaySession) {
        unproven.leave(session)
        sessions[ObjectIdentifier(session)] = nil
    }

    /// Has a database cease to ask for the journal. One that is somebody else's replica stays as it is.
    package static func dismissReplica(_ control: ControlConnection, done: @escaping @LoopActor (DatabaseError?) -> Void) {
        control.query("SHOW SLAVE STATUS") { status in
            if case .failure(let error) = status { return done(error) }
            guard (try? status.get())?["Master_User"] == user else { return done(nil) }
            control.query("STOP SLAVE IO_THREAD") { if case .failure(let error) = $0 { done(error) } else { done(nil) } }
        }
    }

    package func close() {
        listener?.close()
        for session in sessions.values { session.close() }
    }
}

/// One connection of the database's replica.
@LoopActor private final class RelaySession: ChannelHandler {
    /// Time to log in and ask for the journal; whoever only holds a place is turned out.
    private static let startMsMax = 10_000
    private static let cachedReadsMax = 4
    private static let readQueue = DispatchQueue(label: "ddbnode.relay-read")

    /// Held until the channel is gone: it may have something to tell until then.
    private let endpoint: LocalBinlogServer
    private let channel: Channel
    private var session: ReplicaSession
    private var packets = PacketReader(payloadBytesMax: ReplicaSession.payloadBytesMax)
    private var reader: JournalReader?
    private var isProven = false
    private var isReading = false
    private var isPumping = false
    private var heartbeatMs = 0
    private var lastSentMs = 0

    package init(_ endpoint: LocalBinlogServer, _ channel: Channel, connectionID: UInt32) throws {
        self.endpoint = endpoint
        self.channel = channel
        let login = endpoint.login
        let salt = try Digests.random(20).map { $0 == 0 ? 1 : $0 }
        session = ReplicaSession(
            serverVersion: "10.11.0-MariaDB-ddbnode", connectionID: connectionID, salt: salt, masterServerID: RelaySession.masterServerID
        ) { user, salt, response in
            Digests.equal(user, Array(login.user.utf8)) && Digests.verifiesNativePassword(Array(login.password.utf8), salt: salt, response: response)
        }
    }

    /// No node's id, nor that of a slave without one: the database only checks that it is not its own.
    private static let masterServerID = UInt32.max - 1

    package func begin() {
        perform(session.started())
        endpoint.loop.after(milliseconds: Self.startMsMax) { [weak self] in
            guard let self, self.reader == nil else { return }
            self.channel.close()
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        let now = Int64(WallClock.milliseconds() / 1000)
        do throws(PacketError) {
            while channel.isOpen,
                let actions = try packets.next({ payload, sequence in session.received(payload: payload, sequence: sequence, now: now) })
            {
                perform(actions)
                if !isProven, session.isAuthenticated {
                    isProven = true
                    if !endpoint.proved(self) { channel.close() }
                }
            }
        } catch {
            endpoint.log.warning("local binlog server: the database's replica sent no packet", ["error": "\(error)"])
            channel.close()
        }
    }

    private func perform(_ actions: [ReplicaSession.Action]) {
        for action in actions {
            switch action {
            case .send(let bytes): channel.write(bytes)
            case .startDump(let request): startDump(request)
            case .disconnect(let problem):
                if problem != .quit { endpoint.log.warning("local binlog server: connection ended", ["why": "\(problem)"]) }
                channel.closeWhenSent()
            }
        }
    }

    private func startDump(_ request: DumpRequest) {
        endpoint.log.debug("local binlog server: the database replicates", ["after": request.position.description])
        reader = JournalReader(
            directory: endpoint.journal.directory, after: request.position, serverID: Self.masterServerID, sequence: request.nextSequence)
        heartbeatMs = Int(request.heartbeatPeriodNanoseconds / 1_000_000)
        lastSentMs = EventLoop.nowMs()
        scheduleHeartbeat()
        pump()
    }

    /// Sends what the journal has, as fast as the replica takes it.
    package func pump() {
        // Writing may lead back here, when the replica took all of it at once.
        guard let reader, !isReading, !isPumping else { return }
        isPumping = true
        defer { isPumping = false }
        let (index, limit) = (endpoint.journal.index, endpoint.upTo)
        // What was just written is in memory. A long way behind it the queue reads, so that others get their turns.
        for _ in 0..<Self.cachedReadsMax {
            guard channel.isOpen, !channel.isFull, let packets = reader.readCached(index, upTo: limit) else { break }
            send(packets)
        }
        guard channel.isOpen, !channel.isFull, reader.hasMore(in: index, upTo: limit) else { return }
        isReading = true
        endpoint.loop.run(on: Self.readQueue) {
            Result { () throws(JournalReadProblem) in try reader.read(index, upTo: limit) }
        } done: { [self] in
            read($0)
        }
    }

    private func read(_ result: Result<[UInt8], JournalReadProblem>) {
        isReading = false
        guard channel.isOpen else { return }
        switch result {
        case .success(let packets):
            send(packets)
            pump()
        case .failure(let problem):
            endpoint.log.error("local binlog server: the journal can't be read", ["error": "\(problem)"])
            switch problem {
            case .notReaching(let position): endpoint.notReaching?(position)
            case .damaged: endpoint.damaged?()
            case .system: break
            }
            channel.close()
        }
    }

    private func send(_ packets: [UInt8]) {
        lastSentMs = EventLoop.nowMs()
        channel.write(packets)
    }

    private func scheduleHeartbeat() {
        guard heartbeatMs > 0 else { return }
        endpoint.loop.after(milliseconds: heartbeatMs) { [weak self] in self?.heartbeat() }
    }

    private func heartbeat() {
        guard channel.isOpen else { return }
        let isSilent = EventLoop.nowMs() - lastSentMs >= heartbeatMs && channel.outboundBytes == 0
        if let reader, !isReading, !reader.isWithinEvent, !reader.fileName.isEmpty, isSilent { channel.write(reader.heartbeat()) }
        scheduleHeartbeat()
    }

    package func drained() { pump() }
    package func inputEnded() { channel.close() }
    package func ended(_ end: ChannelEnd) { endpoint.ended(self) }
    package func close() { channel.close() }
}
