import ArgumentParser
import Glibc

@main
enum Main {
    static func main() {
        // If the reader of standard output exits early, writes must fail without killing the node.
        signal(SIGPIPE, SIG_IGN)
        do {
            var command = try DDBNode.parseAsRoot()
            try command.run()
        } catch let status as ExitStatus {
            exit(status.code)
        } catch {
            printMessageAndExit(with: error)
        }
    }

    /// Exits after printing help or the version to standard output, or a usage error to standard error.
    private static func printMessageAndExit(with error: any Error) -> Never {
        let explanation = DDBNode.fullMessage(for: error)
        if DDBNode.exitCode(for: error).isSuccess {
            print(explanation)
            exit(ExitStatus.success.code)
        }
        printError(explanation)
        exit(ExitStatus.usageError.code)
    }
}
