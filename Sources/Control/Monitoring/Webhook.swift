import ClusterModel
import CurlClient
import Dispatch
import EventLoop
import Telemetry

/// Sends requests to a cluster's `AlarmReceiver`, off the loop. No failure's text has more of an address than its host.
@LoopActor struct Webhook {
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.webhook", attributes: .concurrent)
    private static let client: HTTPClient = HTTPClient(caFile: nil, responseBytesMax: 1 << 20)
    private static let secondsMax: Int = 10

    let loop: EventLoop
    let receiver: AlarmReceiver

    func send(_ incident: Incident, done: @escaping @LoopActor (StepResult) -> Void) {
        let message: WebhookMessage = WebhookMessage(incident, as: receiver.format)
        perform(
            HTTPClient.Request(method: "POST", url: receiver.webhook, headers: message.headers, body: message.body),
            done: done
        )
    }

    func sendHeartbeat(done: @escaping @LoopActor (StepResult) -> Void) {
        guard let url = receiver.heartbeat else { return done(.succeeded) }
        perform(HTTPClient.Request(url: url), done: done)
    }

    private func perform(_ request: HTTPClient.Request, done: @escaping @LoopActor (StepResult) -> Void) {
        guard let host = AlarmReceiver.host(of: request.url) else { return done(.failure("the address is malformed")) }
        var limited: HTTPClient.Request = request
        limited.secondsMax = Self.secondsMax
        loop.run(on: Self.queue) { [client = Self.client, limited] () -> StepResult in
            do throws(HTTPClient.Failure) {
                let response: HTTPClient.Response = try client.send(limited)
                return response.isSuccess ? .succeeded : .failure("\(host) answers with status \(response.status)")
            } catch {
                return .failure("\(host) can't be reached: \(error)")
            }
        } done: {
            done($0)
        }
    }
}
