import Testing

@testable import MariaDBServer

struct HiddenDirectoryFilterTests {
    private func chunk(_ kind: Unicode.Scalar, _ path: String, payload: [UInt8] = []) -> [UInt8] {
        func number(_ value: Int, bytes: Int) -> [UInt8] {
            (0..<bytes).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
        let fields = [
            "P": number(payload.count, bytes: 8) + number(0, bytes: 12), "R": number(payload.count, bytes: 4),
            "S": number(7, bytes: 8),
        ]
        return Array("XBSTCK01\0\(kind)".utf8) + number(path.utf8.count, bytes: 4) + path.utf8
            + (fields["\(kind)"] ?? []) + payload
    }

    @Test(arguments: [1, 7, 100, 10_000])
    func `only the chunks of hidden paths go, however the stream is cut`(pieceBytes: Int) {
        let kept = [
            chunk("P", "d/t.ibd", payload: chunk("E", ".cache/inside")), chunk("P", "./a"),
            chunk("R", "d/a", payload: Array("d/b".utf8)), chunk("S", "d/.x"), chunk("D", "d/b"),
            chunk("X", "unknown") + chunk("E", ".later"),
        ]
        let stream = kept.flatMap { chunk("P", ".cache/db.opt", payload: [1, 2, 3]) + chunk("E", "..x/db.opt") + $0 }
        var filter = HiddenDirectoryFilter()
        let output = stride(from: 0, to: stream.count, by: pieceBytes).flatMap { start in
            stream[start...].prefix(pieceBytes).withUnsafeBytes { filter.filter($0) }
        }
        #expect(output == kept.flatMap(\.self) && filter.remainder.isEmpty)
    }
}
