import MySQLProtocol

/// The transfer of a client's file to a running LOAD DATA LOCAL statement.
package struct FileUpload {
    private var sequence: UInt8 = 0
    /// Whether the current statement is waiting for more of the file.
    package private(set) var isActive: Bool = false
    /// Whether the client has disconnected. A statement that then requests a file would wait forever, so it is aborted.
    package var isClientGone: Bool = false

    mutating func serverRequestedFile() {
        // The file's packets follow the server's request, which had sequence number 1.
        sequence = 2
        isActive = true
    }

    mutating func fileEnded() { isActive = false }

    mutating func frame(_ chunk: [UInt8], into output: inout [UInt8]) {
        chunk.withUnsafeBytes { PacketWriter.frame($0, sequence: &sequence, into: &output) }
    }
}
