import ClusterHarness
import Testing

/// A program in a real terminal, typed into and looked at.
final class Terminal {
    private let name: String

    /// - Parameter command: for the shell; the terminal ends with it.
    init(_ command: String) throws {
        name = "ddbterminal-\(Ports.next())"
        let ended = Processes.shell(
            """
            env -u TMUX LC_ALL=C.UTF-8 tmux -L \(name) -f /dev/null new-session -d -x 160 -y 60 \
            \(Processes.quoted("HOME=/nonexistent \(command)"))
            """
        )
        try #require(ended.code == 0, "\(ended.output)")
    }

    deinit { Processes.shell("tmux -L \(name) kill-server") }

    /// Keys by tmux's names (`Enter`, `C-c`), or texts.
    func type(_ keys: String...) {
        // A semicolon at the end of an argument is tmux's own.
        let keys = keys.map { $0.hasSuffix(";") ? $0.dropLast() + "\\;" : $0 }
        Processes.shell("tmux -L \(name) send-keys \(keys.map(Processes.quoted).joined(separator: " "))")
    }

    /// What stands there, without blank lines.
    var screen: [String] {
        Processes.shell("tmux -L \(name) capture-pane -p 2>/dev/null").output.split(separator: "\n").map(String.init)
            .filter {
                !$0.allSatisfy(\.isWhitespace)
            }
    }

    /// The program has ended.
    var isOver: Bool { Processes.shell("tmux -L \(name) has-session 2>/dev/null").code != 0 }

    func waitForLastLine(_ line: String) throws {
        do {
            try waitUntil("'\(line)' is the last line") { screen.last?.hasPrefix(line) ?? false }
        } catch {
            throw NotInTime(description: "\(error):\n\(screen.joined(separator: "\n"))")
        }
    }
}
