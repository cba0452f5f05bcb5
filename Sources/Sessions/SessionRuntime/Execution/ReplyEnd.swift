import ClusterModel
import MariaDBConnector

/// Passes on only the end of a reply to one of the node's own statements.
final class ReplyEnd: ResultSink {
    private let done: (Result<ResultEnd, DatabaseError>) -> Void

    init(_ done: @escaping (Result<ResultEnd, DatabaseError>) -> Void) { self.done = done }

    func ended(_ end: ResultEnd) { done(.success(end)) }
    func failed(_ error: DatabaseError) { done(.failure(error)) }
}
