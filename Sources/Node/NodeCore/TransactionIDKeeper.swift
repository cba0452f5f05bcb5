package import ClusterModel
package import EventLoop

/// Maintains, on a master, the table that records the outcome of each transaction to which a client gave an ID.
@LoopActor package protocol TransactionIDKeeper: AnyObject {
    /// Call this before the node serves as master.
    func loadClusterUptime(_ done: @escaping @LoopActor (StepResult) -> Void)
    func startMaintenance()
    func stopMaintenance()
}
