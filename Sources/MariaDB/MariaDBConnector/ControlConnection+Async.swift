import EventLoop

extension ControlConnection {
    /// Runs a query on a connection of the node's loop.
    @LoopActor package func result(of sql: String) async throws(DatabaseError) -> SmallResult {
        let answer: Result<SmallResult, DatabaseError> = await withCheckedContinuation { waiter in
            query(sql) { waiter.resume(returning: $0) }
        }
        return try answer.get()
    }
}
