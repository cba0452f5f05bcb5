import AdminAPI
import AdminService
import Authentication
import ClusterModel
import EventLoop
import HTTPProtocol
import Monitoring
import NodeConfig
import NodeCore
import SessionRuntime
import TLS
import Telemetry

/// An HTTP request that needs an operator's privileges: an admin command, the history, or the dashboard's event stream.
struct OperatorRequest {
    /// The privileges of an open dashboard are checked again at this interval.
    private static let recheckMs = 30_000

    let environment: SessionEnvironment
    let connection: HTTPConnection
    let request: HTTPRequest

    func perform(_ route: AdminRoute) {
        logIn { client in
            let parsed: (command: AdminCommand, leader: NodeID?)
            do throws(ReplyError) { parsed = try route.parse(body: request.body, query: request.query) } catch { return refuse(error) }
            if let leader = parsed.leader, leader != environment.node.id {
                return refuse(.preconditionFailed, "this is node \(environment.node.id), not \(leader); ask the master, which /cluster names")
            }
            environment.admin.perform(parsed.command, for: client, authorized: connection.liftDeadline) { result in
                guard client.isConnected else { return }
                switch result {
                case .success(let result): connection.answer(HTTPResponse(route == .restart ? .accepted : .ok, result.document))
                case .failure(let error): refuse(error)
                }
            }
        }
    }

    // MARK: Authentication

    func authorize(then body: @escaping (ClientIdentity) -> Void) {
        logIn { client in Privilege.operateCluster.check(client) { if let error = $0 { refuse(error) } else { body(client) } } }
    }

    private func logIn(then body: @escaping (ClientIdentity) -> Void) {
        guard !request.isCrossOrigin else { return refuse(.forbidden, "cross-origin requests are not allowed") }
        let client = ClientIdentity(environment.authenticator, connection.channel)
        connection.abandon = client.disconnected
        if let name = connection.channel.transport?.commonName, environment.settings.tls.isOperator(name) {
            client.method = .certificate(name)
            return body(client)
        }
        guard environment.settings.authentication == .accounts else {
            if client.remoteAddress == nil, request.hasAddressAsHost { return body(client) }
            return refuse(
                .forbidden, "this node has no accounts, so it is operated from its own machine, at 127.0.0.1, or by a certificate of tls.operators")
        }
        guard let (user, password) = request.credentials else {
            return refuse(ReplyError(.authRequired, "log in with an account of the database: curl --user name"))
        }
        client.logIn(user: user, password: password) { if let error = $0 { refuse(error) } else { body(client) } }
    }

    private func refuse(_ status: HTTPStatus, _ message: String) { connection.answer(HTTPResponse(status, error: message)) }

    private func refuse(_ error: ReplyError) {
        let response = HTTPResponse(error.status, error: error.explanation)
        connection.answer(error.status == .unauthorized ? response.with("WWW-Authenticate", #"Basic realm="ddbnode", charset="UTF-8""#) : response)
    }

    // MARK: The dashboard's event stream

    func stream(_ feed: LiveFeed, to client: ClientIdentity) {
        let (mailbox, loop) = (EventMailbox(), environment.loop)
        var timer: TimerID?
        func checkLater() {
            timer = loop.after(milliseconds: Self.recheckMs) {
                guard client.isAllowed, !environment.common.encryption.hasRevoked(connection.channel.transport) else {
                    return connection.channel.close()
                }
                Privilege.operateCluster.check(client) { error in
                    // The stream stays open while the database is down, because the dashboard is needed most then.
                    if let error, error.status != .unavailable { connection.channel.close() } else { checkLater() }
                }
            }
        }
        checkLater()
        connection.abandon = {
            loop.cancel(timer)
            mailbox.close()
            client.disconnected()
        }
        let isAdded = loop.await { (isAdded: Bool) in
            guard isAdded else { return refuse(.unavailable, "\(LiveFeed.watchersMax) dashboards are open on this node already; use another node's") }
            connection.stream(HTTPResponse(.ok, type: "text/event-stream", body: nil).with("X-Accel-Buffering", "no"))
            relay(mailbox)
        }
        LoopActor.post { isAdded.give(feed.add(mailbox)) }
    }

    private func relay(_ mailbox: EventMailbox) {
        let channel = connection.channel
        guard mailbox.isOpen, channel.outboundBytes < EventMailbox.bytesMax else { return channel.close() }
        mailbox.take(
            environment.loop.await { (bytes: [UInt8]) in
                channel.write(bytes)
                relay(mailbox)
            })
    }
}

extension ReplyError {
    fileprivate var status: HTTPStatus {
        let statuses: [(ProtocolErrorCode, HTTPStatus)] = [
            (.auth, .unauthorized), (.authRequired, .unauthorized), (.adminRefused, .forbidden), (.badRequest, .badRequest),
            (.notMaster, .preconditionFailed), (.unknownNode, .preconditionFailed),
        ]
        return statuses.first { code == .node($0.0) }?.1 ?? .unavailable
    }
}

extension AdminResult {
    /// The result as JSON: one object if it consists of fields, or a list of objects if it is a table.
    fileprivate var document: JSONValueTree {
        switch presentation {
        case .table(let table): .list(table.rows.map { .object(zip(table.columns, $0).map { ($0, .text($1)) }) })
        case .fields(let fields):
            .object(
                fields.map { field in
                    switch field {
                    case .word(let word): (word, .flag(true))
                    case .text(let name, let text): (name, .text(text))
                    case .number(let name, let number): (name, .number(Int(clamping: number)))
                    }
                })
        }
    }
}
