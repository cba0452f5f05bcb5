import MySQLProtocol
import Testing

@Suite struct RowPacketsTests {
    private func packets(_ payloads: [[UInt8]], from sequence: UInt8 = 9) -> [UInt8] {
        payloads.enumerated().flatMap { PacketWriter.framed($1, sequence: sequence &+ UInt8(truncatingIfNeeded: $0)) }
    }

    private func leadingRows(_ bytes: [UInt8], _ format: RowPackets.Format) -> [[UInt8]] {
        var rows: [[UInt8]] = []
        bytes.withUnsafeBytes { RowPackets(leading: $0, format)?.forEach { rows.append(Array($0)) } }
        return rows
    }

    @Test(arguments: [[0xfe, 0, 0, 2, 0, 0, 0], [0xff, 1, 2], [1, 0x61], [5, 0x61, 0xfb], []] as [[UInt8]])
    func `a run of text rows ends before anything that is not such a row`(other: [UInt8]) {
        let rows: [[UInt8]] = [[1, 0x61, 0xfb], [0, 0], [0xfb, 0xfb]]
        #expect(leadingRows(packets(rows + [other] + rows), .text(columnCount: 2)) == rows)
    }

    @Test func `a run has only complete packets`() {
        let rows: [[UInt8]] = [[0, 0, 7], [0, 4]]
        let bytes = packets(rows)
        for count in 0...bytes.count {
            #expect(
                leadingRows(Array(bytes.prefix(count)), .binary)
                    == Array(rows.prefix(count < 7 ? 0 : count < 13 ? 1 : 2))
            )
        }
    }

    @Test func `a copy gets new sequence numbers, which wrap after 255`() {
        let rows = (0..<300).map { [0, UInt8(truncatingIfNeeded: $0)] }
        var output: [UInt8] = [42]
        var sequence: UInt8 = 3
        packets(rows).withUnsafeBytes { RowPackets(leading: $0, .binary)?.append(to: &output, sequence: &sequence) }
        #expect(output == [42] + packets(rows, from: 3) && sequence == 47)
    }

    @Test(arguments: [1, 5000, Packet.payloadBytesMax, Packet.payloadBytesMax + 3], [5, 3001])
    func `a reader continues behind a payload that it has discarded`(size: Int, received: Int) throws {
        let stream = packets([Array(repeating: 7, count: size), [1, 2]])
        var reader = PacketReader(payloadBytesMax: 100)
        var found = [[UInt8]]()
        var offset = min(received, Packet.headerBytes + size)
        stream[..<offset].withUnsafeBytes { reader.append($0) }
        #expect(reader.nextFirstByte == 7)
        reader.discardNextPayload()
        while offset < stream.count {
            // The last bytes arrive one by one, which splits the headers.
            let end = max(offset + 1, min(offset + 100_000, stream.count - 20))
            stream[offset..<end].withUnsafeBytes { reader.append($0) }
            offset = end
            while try reader.deliverNext({ found.append(Array($0)) }) {}
        }
        #expect(found == [[1, 2]])
    }
}
