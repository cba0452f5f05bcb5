package import EventLoop

/// Maintains the recorded outcomes of transactions that have IDs, on a master.
@LoopActor package protocol TransactionIDKeeper: AnyObject {
    /// Call this before the node serves as master. `done` receives an error message, or nil on success.
    func readTime(_ done: @escaping @LoopActor (String?) -> Void)
    func serve()
    func rest()
}
