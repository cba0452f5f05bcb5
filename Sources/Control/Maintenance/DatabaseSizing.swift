/// The sizes of InnoDB's buffer pool and redo log for a machine that runs one node.
package struct DatabaseSizing: Equatable, Sendable {
    package static let defaultBufferPoolBytes: Int = 128 * ByteSize.mebibyte
    private static let defaultRedoLogBytes: Int = 96 * ByteSize.mebibyte
    /// A former master's database goes through crash recovery, which takes longer with a larger log.
    private static let redoLogBytesMax: Int = 2 * ByteSize.gibibyte

    package let bufferPoolBytes: Int
    package let redoLogBytes: Int

    /// The pool gets half of the memory. On a small machine it gets a quarter, because connections and the node need a
    /// fixed amount.
    package init(memoryBytes: Int, diskFreeBytes: Int = .max) {
        let step = Self.defaultBufferPoolBytes
        let share = memoryBytes / (memoryBytes >= 3 * ByteSize.gibibyte ? 2 : 4)
        bufferPoolBytes = max(step, share / step * step)
        let redo = min(bufferPoolBytes / 4, Self.redoLogBytesMax, diskFreeBytes / 20)
        redoLogBytes = max(Self.defaultRedoLogBytes, redo / ByteSize.mebibyte * ByteSize.mebibyte)
    }

    /// A pool gains nothing beyond the data's size. This one leaves room for the data to double.
    func bufferPoolBytes(forTableBytes tables: Int) -> Int {
        let step: Int = Self.defaultBufferPoolBytes
        return min(bufferPoolBytes, (min(tables, bufferPoolBytes) * 2 / step + 1) * step)
    }

    package var options: [String: String] {
        [
            "innodb_buffer_pool_size": ByteSize.option(bufferPoolBytes),
            "innodb_log_file_size": ByteSize.option(redoLogBytes),
        ]
    }
}
