import EventLoop
import MySQLProtocol

/// Files that a statement reads while it runs: its client hands them over.
extension MariaDBConnection {
    /// The next bytes of the file that the statement reads; none: it is through.
    package func send(file bytes: [UInt8]) {
        guard isReadingFile else { return }
        isReadingFile = !bytes.isEmpty
        bytes.withUnsafeBytes { bytes in channel.write { PacketWriter.frame(bytes, sequence: &fileSequence, into: &$0) } }
    }

    /// More of it would only pile up: `drained` tells when it is over.
    package var isFull: Bool { channel.isFull }
}
