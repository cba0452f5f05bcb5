import ClusterModel
import Testing

struct RowReaderTests {
    @Test func `fields are read in order, and a short row ends with NULLs`() {
        var row = RowReader(["a", nil, "x", "7", "1"])
        let texts = [row.text(), row.text()]
        let numbers: [Int?] = [row.number(), row.number()]
        let flags = [row.flag(), row.flag()]
        row.skip(3)
        let beyond = row.optionalText()
        #expect(texts == ["a", ""] && numbers == [nil, 7] && flags == [true, false])
        #expect(beyond == nil && row.rest.isEmpty)
    }

    @Test func `rows without the wanted fields are left out`() {
        let rows: [[String?]] = [["a", "1"], [], ["b"], ["a", "2"], ["c", nil], [nil]]
        #expect(rows.firstColumn == ["a", "b", "a", "c"])
        #expect(rows.valuesByName == ["a": "1", "c": ""])
    }
}
