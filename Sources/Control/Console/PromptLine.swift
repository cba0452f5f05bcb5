@preconcurrency import CEdit
import Glibc
import Synchronization

/// Manages the input line at the prompt. Prints other terminal output above the line and handles Ctrl-C.
///
/// libedit reads its keys through this class on the console's thread. Other threads only update the shared state and
/// wake that thread.
package final class PromptLine: Sendable {
    /// The single instance, because a process has only one terminal.
    package static let shared = PromptLine()

    private static let queuedOutputBytesMax = 256 << 10

    private struct State {
        var isOpen = false
        var hasText = false
        var isInterrupted = false
        /// Cancels the running statement. Nil if none is running.
        var cancelStatement: (@Sendable () -> Void)?
        var queuedOutput: [UInt8] = []
        /// Synthetic keystrokes, which are delivered before real input.
        var injectedKeys: [Int32] = []
    }

    private let state = Mutex(State())
    private let wakeUpPipe: (reading: Int32, writing: Int32)

    private init() {
        var ends: [Int32] = [-1, -1]
        if pipe(&ends) != 0 { ends = [-1, -1] }
        for end in ends {
            _ = fcntl(end, F_SETFD, FD_CLOEXEC)
            _ = fcntl(end, F_SETFL, O_NONBLOCK)
        }
        wakeUpPipe = (ends[0], ends[1])
    }

    // MARK: Any thread

    /// Queues lines for printing above the prompt. Returns false if no prompt is open or the queue is full.
    package func printAbovePrompt(_ lines: [UInt8]) -> Bool {
        let isTaken = state.withLock { state in
            guard state.isOpen, state.queuedOutput.count + lines.count <= Self.queuedOutputBytesMax else {
                return false
            }
            state.queuedOutput += lines
            return true
        }
        if isTaken { wakeUp() }
        return isTaken
    }

    /// Handles Ctrl-C by cancelling the running statement or the typed input. Returns false if there is neither.
    package func handleInterrupt() -> Bool {
        let isTaken = state.withLock { state in
            if let cancel = state.cancelStatement {
                state.isInterrupted = true
                cancel()
                return true
            }
            guard state.isOpen, state.hasText else { return false }
            state.isInterrupted = true
            return true
        }
        if isTaken { wakeUp() }
        return isTaken
    }

    /// Closes the prompt, as Ctrl-D does.
    func closePrompt() {
        state.withLock { $0.injectedKeys.append(-1) }
        wakeUp()
    }

    private func wakeUp() {
        var byte: UInt8 = 0
        _ = write(wakeUpPipe.writing, &byte, 1)
    }

    // MARK: The console's thread

    /// Installs the key reader. Call before any other libedit function, because libedit checks for a custom reader only
    /// once.
    static func installKeyReader() { rl_getc_function = { _ in PromptLine.shared.nextKey() } }

    /// The result of reading a line.
    enum Line: Equatable {
        case typed([UInt8])
        /// The user pressed Ctrl-C.
        case cancelled
        /// The user pressed Ctrl-D on an empty line, or the terminal was closed.
        case end
    }

    /// - Parameter continues: Whether the line continues a statement, in which case Ctrl-C cancels that statement.
    func read(prompt: String, continues: Bool) -> Line {
        state.withLock { $0 = State(isOpen: true, hasText: continues) }
        let line = readline(prompt)
        let (rest, isInterrupted) = state.withLock { state in
            defer { state = State() }
            return (state.queuedOutput, state.isInterrupted)
        }
        if !rest.isEmpty { writeToTerminal(rest) }
        guard let line else { return .end }
        defer { free(line) }
        return isInterrupted ? .cancelled : .typed(Array(UnsafeRawBufferPointer(start: line, count: strlen(line))))
    }

    /// Runs `statement`, calling `cancel` if the user presses Ctrl-C. Returns true if the statement was cancelled.
    func runCancellable(cancel: @escaping @Sendable () -> Void, _ statement: () -> Void) -> Bool {
        state.withLock { $0.cancelStatement = cancel }
        statement()
        return state.withLock { state in
            defer { state = State() }
            return state.isInterrupted
        }
    }

    /// Returns the next key as a Unicode code point, or -1 at the end of input.
    private func nextKey() -> Int32 {
        while true {
            if let key = state.withLock({ $0.injectedKeys.isEmpty ? nil : $0.injectedKeys.removeFirst() }) {
                return key
            }
            var watched = [
                pollfd(fd: 0, events: Int16(POLLIN), revents: 0),
                pollfd(fd: wakeUpPipe.reading, events: Int16(POLLIN), revents: 0),
            ]
            guard poll(&watched, 2, -1) >= 0 || errno == EINTR else { return -1 }
            if watched[1].revents != 0 { handleWakeUp() } else if watched[0].revents != 0 { return readTypedKey() }
        }
    }

    private func handleWakeUp() {
        var bytes = [UInt8](repeating: 0, count: 256)
        while Glibc.read(wakeUpPipe.reading, &bytes, bytes.count) > 0 {}
        let above = state.withLock { state in
            defer { state.queuedOutput = [] }
            // To cancel the typed line, inject Ctrl-U, which clears it regardless of the cursor position, and then
            // Enter.
            if state.isInterrupted { state.injectedKeys = [0x15, 0x0A] }
            return state.queuedOutput
        }
        guard !above.isEmpty else { return }
        writeToTerminal(Array("\r\u{1B}[K".utf8) + above)
        rl_forced_update_display()
    }

    private func writeToTerminal(_ bytes: [UInt8]) {
        let output = Output(2)
        output.write(bytes)
        output.flush()
    }

    private func readTypedKey() -> Int32 {
        guard let first = readTypedByte() else { return -1 }
        // Take the character's length from its first byte. A streaming UTF-8 decoder would read ahead and block.
        var bytes = [first]
        let count = first < 0xC0 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4
        while bytes.count < count, let next = readTypedByte() { bytes.append(next) }
        let scalar = String(decoding: bytes, as: UTF8.self).unicodeScalars.first ?? "\u{FFFD}"
        state.withLock { $0.hasText = $0.hasText || scalar.value >= 0x20 }
        return Int32(scalar.value)
    }

    private func readTypedByte() -> UInt8? {
        var byte: UInt8 = 0
        while true {
            let count = Glibc.read(0, &byte, 1)
            if count == 1 { return byte }
            if count == 0 || errno != EINTR { return nil }
        }
    }
}
