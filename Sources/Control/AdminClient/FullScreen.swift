import Console
import Glibc
import SystemIO

/// The terminal of a view that renews itself.
enum FullScreen {
    private static var size: (rows: Int, columns: Int)? {
        guard isatty(STDOUT_FILENO) == 1 else { return nil }
        var size: winsize = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_row > 1, size.ws_col > 1 else {
            return (24, 80)
        }
        return (Int(size.ws_row), Int(size.ws_col))
    }

    /// The characters in a line, without the last column, in which a terminal would erase one. Output to a pipe has a
    /// width only if `COLUMNS` is set.
    static var width: Int? { size.map { $0.columns - 1 } ?? getenv("COLUMNS").flatMap { Int(String(cString: $0)) } }

    /// Replaces what the terminal shows with as many of the lines as fit.
    static func fill(with lines: [String]) {
        guard let (rows, columns) = size else { return }
        let fitting: [String] =
            lines.count < rows ? lines : lines.prefix(rows - 2) + ["\(lines.count - rows + 2) more lines do not fit."]
        let shown: [String] = fitting.map { printableLine($0).prefix(columns - 1) + "\u{1B}[K\n" }
        // The terminal must not wrap a line of wide characters.
        try? FileIO.write(Array(("\u{1B}[?7l\u{1B}[H" + shown.joined() + "\u{1B}[J\u{1B}[?7h").utf8), to: STDOUT_FILENO)
    }

    /// Returns whether q was pressed. The terminal has its own settings again when this returns or raises a signal.
    static func awaitQuitKey(milliseconds: Int) -> Bool {
        var original: termios = termios()
        guard tcgetpgrp(STDIN_FILENO) == getpgrp() || tcgetsid(STDIN_FILENO) < 0,
            tcgetattr(STDIN_FILENO, &original) == 0
        else {
            SystemThread.pause(milliseconds: milliseconds)
            return false
        }
        var raw: termios = original
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG)
        tcsetattr(STDIN_FILENO, TCSANOW, &raw)
        var input: pollfd = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        var keys: [UInt8] = Array(repeating: 0, count: 64)
        let isClosed: Bool = poll(&input, 1, Int32(milliseconds)) > 0 && read(STDIN_FILENO, &keys, keys.count) <= 0
        tcsetattr(STDIN_FILENO, TCSANOW, &original)
        // These are Ctrl-C and Ctrl-Z.
        if keys.contains(0x03) { raise(SIGINT) }
        if keys.contains(0x1A) { raise(SIGTSTP) }
        return isClosed || keys.contains { "qQ".utf8.contains($0) }
    }
}
