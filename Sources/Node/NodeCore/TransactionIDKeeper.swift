package import EventLoop

/// Keeps what became of transactions that have ids, on a master.
@LoopActor package protocol TransactionIDKeeper: AnyObject {
    /// Before the node serves as master. `done` hears what is wrong.
    func readTime(_ done: @escaping @LoopActor (String?) -> Void)
    func serve()
    func rest()
}
