@preconcurrency import CEdit
import Glibc

/// Reads lines from the terminal, with editing, completion and history. Only one editor may be in use at a time.
struct LineEditor {
    private static let historyEntriesMax: Int32 = 1000

    private let historyPath: String?

    init() {
        PromptLine.installKeyReader()
        // Without a UTF-8 locale, libedit would split characters into bytes.
        setlocale(LC_CTYPE, "")
        if String(cString: nl_langinfo(Int32(CODESET))) != "UTF-8" { setlocale(LC_CTYPE, "C.UTF-8") }
        // Keep libedit from catching signals, because `PromptLine` or the node handles Ctrl-C.
        rl_catch_signals = 0
        restoreTerminalAtExit()
        rl_attempted_completion_function = completeWord
        using_history()
        stifle_history(Self.historyEntriesMax)
        historyPath = getenv("HOME").map { String(cString: $0) + "/.ddbnode_history" }
        if let historyPath { read_history(historyPath) }
    }

    func readLine(prompt: String, continues: Bool) -> PromptLine.Line {
        PromptLine.shared.read(prompt: prompt, continues: continues)
    }

    /// Adds a statement to the history and saves the history file, unless the statement may contain a password.
    func addToHistory(_ statement: [UInt8]) {
        let text = String(decoding: statement, as: UTF8.self)
        guard !HistoryRule.mayContainPassword(text), !text.isEmpty, text.utf8.count <= 64 << 10 else { return }
        add_history(text)
        guard let historyPath else { return }
        // Create the file with mode 0600 before writing, so that other users can never read it.
        let descriptor = open(historyPath, O_CREAT | O_WRONLY | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return }
        fchmod(descriptor, 0o600)
        close(descriptor)
        write_history(historyPath)
    }
}

enum HistoryRule {
    static func mayContainPassword(_ statement: String) -> Bool {
        let text = statement.lowercased()
        return text.hasPrefix(".auth") || text.contains("password") || text.contains("identified")
    }
}

// The settings to restore at exit. Another thread may exit the process while the editor has the terminal in raw mode.
nonisolated(unsafe) private var originalTerminalSettings = termios()

private func restoreTerminalAtExit() {
    guard tcgetattr(0, &originalTerminalSettings) == 0 else { return }
    atexit { tcsetattr(0, TCSANOW, &originalTerminalSettings) }
}

// This is global because libedit fetches the candidates through a C callback. Only the editor's thread accesses it.
nonisolated(unsafe) private var completionCandidates: [String] = []

private func completeWord(_ word: UnsafePointer<CChar>?, _ start: Int32, _ end: Int32) -> UnsafeMutablePointer<
    UnsafeMutablePointer<CChar>?
>? {
    // Disable the fallback to file name completion.
    rl_attempted_completion_over = 1
    guard let word else { return nil }
    completionCandidates = Completion.candidates(for: String(cString: word), atLineStart: start == 0)
    return rl_completion_matches(word) { _, index in
        index < completionCandidates.count ? strdup(completionCandidates[Int(index)]) : nil
    }
}
