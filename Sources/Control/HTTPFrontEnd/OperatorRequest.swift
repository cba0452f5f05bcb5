import AdminAPI
import AdminService
import Authentication
import ClusterModel
import EventLoop
import HTTPProtocol
import JSONCoding
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import TLS
import Telemetry

/// An HTTP request that needs an operator's privileges: an admin command, the history, or the dashboard's event stream.
struct OperatorRequest {
    /// The privileges of an open dashboard are checked again at this interval.
    private static let privilegeRecheckMs = 30_000

    let environment: SessionEnvironment
    let connection: HTTPConnection
    let request: HTTPRequest

    func perform(_ route: AdminRoute) {
        logIn { client in
            let parsed: (command: AdminCommand, leader: NodeID?)
            do throws(ReplyError) { parsed = try route.parse(body: request.body, query: request.query) } catch {
                return sendError(error)
            }
            if let leader = parsed.leader, leader != environment.node.id {
                return sendError(
                    .preconditionFailed,
                    "this is node \(environment.node.id), not \(leader); ask the master, which /cluster names"
                )
            }
            environment.admin.perform(parsed.command, for: client, authorized: connection.clearDeadline) { result in
                guard client.isConnected else { return }
                switch result {
                case .success(let result):
                    connection.sendResponse(HTTPResponse(route == .restart ? .accepted : .ok, result.json))
                case .failure(let error): sendError(error)
                }
            }
        }
    }

    /// Answers with the sessions of this moment, or with the history from the parameter `since` on.
    func reportActivity() {
        logIn { client in
            func moment(_ parameter: String) -> Moment? {
                // The default lies after the present second, so that a period includes it.
                guard let text = request.query[parameter] else { return Moment(seconds: Moment.now.seconds + 1) }
                return Moment(text) ?? Moment(ago: text + " ago")
            }
            let lacksStart: Bool = request.query["since"] == nil && request.query["until"] != nil
            guard let since = moment("since"), let until = moment("until"), !lacksStart else {
                return sendError(
                    .badRequest,
                    "since and until are times, such as 2026-01-31T12:00:00Z, or ages, such as 2h"
                )
            }
            environment.admin.perform(
                .control(request.query["since"] == nil ? .sessions : .activity(since: since, until: until)),
                for: client
            ) {
                result in
                guard client.isConnected else { return }
                switch result {
                case .success(.control(.activity(let report))): connection.sendResponse(HTTPResponse(.ok, report.json))
                case .success(.control(.sessions(let rows, let gaps))):
                    connection.sendResponse(HTTPResponse(.ok, rows.json(gaps: gaps)))
                case .success: sendError(.unavailable, "the node has no answer")
                case .failure(let error): sendError(error)
                }
            }
        }
    }

    // MARK: Authentication

    func authorize(then body: @escaping (ClientIdentity) -> Void) {
        logIn { client in
            Privilege.operateCluster.check(client) { if let error = $0 { sendError(error) } else { body(client) } }
        }
    }

    private func logIn(then body: @escaping (ClientIdentity) -> Void) {
        guard !request.isCrossOrigin else { return sendError(.forbidden, "cross-origin requests are not allowed") }
        let client = ClientIdentity(environment.authenticator, connection.channel)
        connection.cancelCurrentRequest = client.disconnected
        if let name = connection.channel.transport?.peerCommonName, environment.settings.tls.isOperator(name) {
            client.authMethod = .certificate(name)
            return body(client)
        }
        guard environment.settings.authentication == .accounts else {
            if client.remoteAddress == nil, request.isSafeFromDNSRebinding { return body(client) }
            return sendError(
                .forbidden,
                """
                this node has no accounts, so it is operated from its own machine, at 127.0.0.1, or by a certificate \
                of tls.operators
                """
            )
        }
        guard let (user, password) = request.credentials else {
            return sendError(ReplyError(.authRequired, "log in with an account of the database: curl --user name"))
        }
        client.logIn(user: user, password: password) { if let error = $0 { sendError(error) } else { body(client) } }
    }

    private func sendError(_ status: HTTPStatus, _ message: String) {
        connection.sendResponse(HTTPResponse(status, error: message))
    }

    private func sendError(_ error: ReplyError) {
        let response = HTTPResponse(error.httpStatus, error: error.codeAndMessage)
        connection.sendResponse(
            error.httpStatus == .unauthorized
                ? response.addingHeader("WWW-Authenticate", #"Basic realm="ddbnode", charset="UTF-8""#) : response
        )
    }

    // MARK: The dashboard's event stream

    func streamEvents(_ feed: LiveFeed, to client: ClientIdentity) {
        let mailbox = EventMailbox()
        let loop = environment.loop
        var timer: TimerID?
        func checkLater() {
            timer = loop.after(milliseconds: Self.privilegeRecheckMs) {
                guard client.maySendRequests,
                    !environment.sharedState.encryption.isCertificateRevoked(connection.channel.transport)
                else {
                    return connection.channel.close()
                }
                Privilege.operateCluster.check(client) { error in
                    // The stream stays open while the database is down, because the dashboard is needed most then.
                    if let error, error.httpStatus != .unavailable { connection.channel.close() } else { checkLater() }
                }
            }
        }
        checkLater()
        connection.cancelCurrentRequest = {
            loop.cancel(timer)
            mailbox.close()
            client.disconnected()
        }
        let isAdded = loop.makePromise { (isAdded: Bool) in
            guard isAdded else {
                return sendError(
                    .unavailable,
                    "\(LiveFeed.dashboardsMax) dashboards are open on this node already; use another node's"
                )
            }
            connection.beginStreaming(
                HTTPResponse(.ok, type: "text/event-stream", body: nil).addingHeader("X-Accel-Buffering", "no")
            )
            relayEvents(mailbox)
        }
        LoopActor.post { isAdded.fulfill(feed.subscribe(mailbox)) }
    }

    private func relayEvents(_ mailbox: EventMailbox) {
        let channel = connection.channel
        guard mailbox.isOpen, channel.unsentBytes < EventMailbox.unreadBytesMax else { return channel.close() }
        mailbox.readWhenAvailable(
            environment.loop.makePromise { (bytes: [UInt8]) in
                channel.write(bytes)
                relayEvents(mailbox)
            }
        )
    }
}

extension ReplyError {
    fileprivate var httpStatus: HTTPStatus {
        let statuses: [(ProtocolErrorCode, HTTPStatus)] = [
            (.auth, .unauthorized), (.authRequired, .unauthorized), (.adminRefused, .forbidden),
            (.badRequest, .badRequest), (.notMaster, .preconditionFailed), (.unknownNode, .preconditionFailed),
        ]
        return statuses.first { code == .node($0.0) }?.1 ?? .unavailable
    }
}

extension AdminResult {
    /// The result as JSON: one object if it consists of fields, or a list of objects if it is a table.
    fileprivate var json: JSON {
        switch presentation {
        case .table(let table): .list(table.rows.map { .object(zip(table.columns, $0).map { ($0, .text($1)) }) })
        case .fields(let fields):
            .object(
                fields.map { field in
                    switch field {
                    case .bareKey(let word): (word, .boolean(true))
                    case .text(let name, let text): (name, .text(text))
                    case .number(let name, let number): (name, .number(Int(clamping: number)))
                    }
                }
            )
        }
    }
}
