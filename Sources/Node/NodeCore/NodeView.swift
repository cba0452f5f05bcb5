package import EventLoop

/// Gives an event loop that serves clients access to the node, which runs on a different event loop.
package final class NodeView {
    package typealias Reply<Value> = @LoopActor @Sendable (Value) -> Void

    package let loop: EventLoop
    /// A copy of the node's state. It is replaced as a whole, between two iterations of `loop`.
    package var facts: NodeFacts
    private let publishFacts: @LoopActor @Sendable () -> Void

    /// - Parameter publishFacts: sends the node's current facts to all client loops.
    package init(_ loop: EventLoop, _ facts: NodeFacts, publishFacts: @escaping @LoopActor @Sendable () -> Void) {
        self.loop = loop
        self.facts = facts
        self.publishFacts = publishFacts
    }

    /// Runs `request` on the node's event loop, then `done` on `loop`. When `done` runs, `facts` is at least as recent
    /// as the reply.
    package func callOnNodeLoop<Value: Sendable>(
        _ request: @escaping @LoopActor @Sendable (@escaping Reply<Value>) -> Void,
        done: @escaping (Value) -> Void
    ) {
        let reply = loop.makePromise(done)
        LoopActor.post { [publishFacts] in
            request {
                publishFacts()
                reply.fulfill($0)
            }
        }
    }
}
