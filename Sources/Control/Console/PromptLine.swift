@preconcurrency import CEdit
import Glibc
import Synchronization

/// The line at the prompt while somebody types: what else goes to the terminal is written above it, and Ctrl-C is the line's.
///
/// The editor reads its keys through here, on the console's thread; all others only leave word, and wake that thread.
package final class PromptLine: Sendable {
    /// There is one terminal.
    package static let shared = PromptLine()

    /// Of lines that wait to be written above the prompt.
    private static let waitingBytesMax = 256 << 10

    private struct State {
        var isOpen = false
        var hasText = false
        var isInterrupted = false
        /// Ends the statement that runs; there only while one does.
        var cancel: (@Sendable () -> Void)?
        var above: [UInt8] = []
        /// Keys that nobody typed, to come next.
        var keys: [Int32] = []
    }

    private let state = Mutex(State())
    private let wake: (reading: Int32, writing: Int32)

    private init() {
        var ends: [Int32] = [-1, -1]
        if pipe(&ends) != 0 { ends = [-1, -1] }
        for end in ends {
            _ = fcntl(end, F_SETFD, FD_CLOEXEC)
            _ = fcntl(end, F_SETFL, O_NONBLOCK)
        }
        wake = (ends[0], ends[1])
    }

    // MARK: Any thread

    /// Writes lines above the prompt. False where nobody types now: then there is no line to spoil.
    package func writeAbove(_ lines: [UInt8]) -> Bool {
        let isTaken = state.withLock { state in
            guard state.isOpen, state.above.count + lines.count <= Self.waitingBytesMax else { return false }
            state.above += lines
            return true
        }
        if isTaken { wakeUp() }
        return isTaken
    }

    /// Ctrl-C: gives up the statement that runs, or what was typed. False where there is neither.
    package func interrupt() -> Bool {
        let isTaken = state.withLock { state in
            if let cancel = state.cancel {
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
    func end() {
        state.withLock { $0.keys.append(-1) }
        wakeUp()
    }

    private func wakeUp() {
        var byte: UInt8 = 0
        _ = write(wake.writing, &byte, 1)
    }

    // MARK: The console's thread

    /// To be called before any other of the editor's functions: it asks only once who reads the keys.
    static func readsKeys() { rl_getc_function = { _ in PromptLine.shared.nextKey() } }

    /// What one line came to.
    enum Line: Equatable {
        case typed([UInt8])
        /// Given up by Ctrl-C.
        case cancelled
        /// Ctrl-D on an empty line, or the terminal is gone.
        case end
    }

    /// - Parameter continues: of a statement that earlier lines began; then Ctrl-C gives up that.
    func read(prompt: String, continues: Bool) -> Line {
        state.withLock { $0 = State(isOpen: true, hasText: continues) }
        let line = readline(prompt)
        let (rest, isInterrupted) = state.withLock { state in
            defer { state = State() }
            return (state.above, state.isInterrupted)
        }
        if !rest.isEmpty { put(rest) }
        guard let line else { return .end }
        defer { free(line) }
        return isInterrupted ? .cancelled : .typed(Array(UnsafeRawBufferPointer(start: line, count: strlen(line))))
    }

    /// Runs a statement that Ctrl-C ends by `cancel`; true when it was ended so.
    func running(cancel: @escaping @Sendable () -> Void, _ statement: () -> Void) -> Bool {
        state.withLock { $0.cancel = cancel }
        statement()
        return state.withLock { state in
            defer { state = State() }
            return state.isInterrupted
        }
    }

    /// The next character, by its number in Unicode; -1 at the end.
    private func nextKey() -> Int32 {
        while true {
            if let key = state.withLock({ $0.keys.isEmpty ? nil : $0.keys.removeFirst() }) { return key }
            var watched = [pollfd(fd: 0, events: Int16(POLLIN), revents: 0), pollfd(fd: wake.reading, events: Int16(POLLIN), revents: 0)]
            guard poll(&watched, 2, -1) >= 0 || errno == EINTR else { return -1 }
            if watched[1].revents != 0 { woken() } else if watched[0].revents != 0 { return typedKey() }
        }
    }

    private func woken() {
        var bytes = [UInt8](repeating: 0, count: 256)
        while Glibc.read(wake.reading, &bytes, bytes.count) > 0 {}
        let above = state.withLock { state in
            defer { state.above = [] }
            // Ctrl-U empties the line, wherever the cursor is.
            if state.isInterrupted { state.keys = [0x15, 0x0A] }
            return state.above
        }
        guard !above.isEmpty else { return }
        put(Array("\r\u{1B}[K".utf8) + above)
        rl_forced_update_display()
    }

    private func put(_ bytes: [UInt8]) {
        let output = Output(2)
        output.write(bytes)
        output.flush()
    }

    private func typedKey() -> Int32 {
        guard let first = typedByte() else { return -1 }
        // Not by a decoder, which would wait for the byte behind the character.
        var bytes = [first]
        let count = first < 0xC0 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4
        while bytes.count < count, let next = typedByte() { bytes.append(next) }
        let scalar = String(decoding: bytes, as: UTF8.self).unicodeScalars.first ?? "\u{FFFD}"
        state.withLock { $0.hasText = $0.hasText || scalar.value >= 0x20 }
        return Int32(scalar.value)
    }

    private func typedByte() -> UInt8? {
        var byte: UInt8 = 0
        while true {
            let count = Glibc.read(0, &byte, 1)
            if count == 1 { return byte }
            if count == 0 || errno != EINTR { return nil }
        }
    }
}
