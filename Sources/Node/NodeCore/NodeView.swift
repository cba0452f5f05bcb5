package import EventLoop

/// A client loop's view of its node, which runs on another loop.
package final class NodeView {
    package typealias Reply<Value> = @LoopActor @Sendable (Value) -> Void

    package let loop: EventLoop
    /// The facts are replaced as a whole, between two turns of the loop.
    package var facts: NodeFacts
    private let publishFacts: @LoopActor @Sendable () -> Void

    /// - Parameter publishFacts: sends the node's current facts to all client loops.
    package init(_ loop: EventLoop, _ facts: NodeFacts, publishFacts: @escaping @LoopActor @Sendable () -> Void) {
        (self.loop, self.facts, self.publishFacts) = (loop, facts, publishFacts)
    }

    /// Runs `request` on the node's loop and `done` on this one. By then `facts` are at least as recent as the reply.
    package func ask<Value: Sendable>(
        _ request: @escaping @LoopActor @Sendable (@escaping Reply<Value>) -> Void, done: @escaping (Value) -> Void
    ) {
        let reply = loop.await(done)
        LoopActor.post { [publishFacts] in
            request {
                publishFacts()
                reply.give($0)
            }
        }
    }
}
