import ArgumentParser
import ClusterHarness
import Glibc

@main
enum Main {
    static func main() {
        signal(SIGPIPE, SIG_IGN)
        // libmariadb parses the system's CA bundle for each TLS connection, under one lock. On a busy machine, that
        // queue outlasts the handshake timeout, and every retry joins it again. The drivers verify no certificate, so
        // they need no bundle.
        setenv("SSL_CERT_FILE", "/dev/null", 1)
        do {
            let arguments: [String] = Array(CommandLine.arguments.dropFirst())
            var command: any ParsableCommand =
                arguments.first == "clients"
                ? try ClientsCommand.parseAsRoot(Array(arguments.dropFirst())) : try CampaignCommand.parseAsRoot()
            try command.run()
        } catch let failure as Failure {
            printError("campaign: \(failure.explanation)")
            exit(1)
        } catch {
            end(with: error)
        }
    }

    private static func end(with error: any Error) -> Never {
        let isWanted = CampaignCommand.exitCode(for: error).isSuccess
        let explanation = CampaignCommand.fullMessage(for: error)
        if isWanted { print(explanation) } else { printError(explanation) }
        exit(isWanted ? 0 : 2)
    }
}
