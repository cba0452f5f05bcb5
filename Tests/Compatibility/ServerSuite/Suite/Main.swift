import ArgumentParser
import ClusterHarness
import Glibc

@main
enum Main {
    static func main() {
        signal(SIGPIPE, SIG_IGN)
        do {
            var command = try SuiteCommand.parseAsRoot()
            try command.run()
        } catch let failure as Failure {
            printError("suite: \(failure.explanation)")
            exit(1)
        } catch {
            let isWanted = SuiteCommand.exitCode(for: error).isSuccess
            let explanation = SuiteCommand.fullMessage(for: error)
            if isWanted { print(explanation) } else { printError(explanation) }
            exit(isWanted ? 0 : 2)
        }
    }
}
