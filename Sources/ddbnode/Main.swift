import ArgumentParser
import CSystem
import Glibc

/// The root command without a node's options, which would otherwise consume those of a subcommand with the same names.
private struct Subcommands: ParsableCommand {
    static let configuration: CommandConfiguration = DDBNode.configuration
}

@main
enum Main {
    static func main() {
        ddb_become_init()
        // If the reader of standard output exits early, writes must fail without killing the node.
        signal(SIGPIPE, SIG_IGN)
        do {
            let names = DDBNode.configuration.subcommands.map { $0.configuration.commandName }
            var command =
                try
                (names.contains(CommandLine.arguments.dropFirst().first)
                ? Subcommands.parseAsRoot() : DDBNode.parseAsRoot())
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
