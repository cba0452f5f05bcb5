import EventLoop
import MySQLProtocol

/// Forwards a client's file to a running LOAD DATA LOCAL statement.
extension MariaDBConnection {
    /// Sends the next chunk of the file. An empty chunk marks the end.
    package func send(file bytes: [UInt8]) {
        guard isReadingFile else { return }
        isReadingFile = !bytes.isEmpty
        bytes.withUnsafeBytes { bytes in channel.write { PacketWriter.frame(bytes, sequence: &filePacketSequence, into: &$0) } }
    }

    /// `onSendBufferDrained` is called when there is room again.
    package var isSendBufferFull: Bool { channel.isOutputFull }
}
