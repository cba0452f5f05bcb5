import ConsistencyCheck
import EventLoop
import NodeCore
import TextProtocol

/// `.verify` and its answer.
extension ClientSession {
    func verify(_ scope: VerifyScope) {
        if let error = service.node.notReady { return answer(error) }
        ifReader(of: scope) { [self] error in
            noteOperator("verify \(scope.words)", error, isAnybodys: true)
            if let error { answer(error) } else { beginVerifying(scope) }
        }
    }

    private func beginVerifying(_ scope: VerifyScope) {
        let number = number
        isVerifying = true
        service.ask {
            $0.verify(scope, for: number, done: $1)
        } done: { [weak self] (result: Result<VerifyOutcome, ReplyError>) in
            guard let self else { return }
            self.isVerifying = false
            switch result {
            case .failure(let error): self.answer(error)
            case .success(let outcome):
                if let error = outcome.error { return self.answer(error) }
                self.replies.table(VerifyOutcome.columns, outcome.rows, position: outcome.position)
                self.finishRequest()
            }
        }
    }
}
