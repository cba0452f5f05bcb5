/// Renders a result set in aligned columns.
///
/// Column widths are computed from the first rows, which are buffered. A wider value in a later row widens only its own
/// line.
struct TableRenderer {
    static let bufferedRowsMax = 1000
    static let bufferedBytesMax = 8 << 20
    /// Wider values are truncated, so that one huge value does not widen every line.
    static let valueWidthMax = 512

    private(set) var hasTruncatedValue = false

    private let columnNames: [DisplayText]
    private var bufferedRows: [[Cell]] = []
    private var bufferedBytes = 0
    /// The width and alignment of each column. Nil until the header is printed.
    private var columnLayouts: [ColumnLayout]?

    private struct Cell {
        let text: DisplayText
        let isNumber: Bool
        let isNull: Bool
    }

    private struct ColumnLayout {
        var width: Int
        var isRightAligned: Bool
    }

    init(columns: [[UInt8]]) { columnNames = columns.map { DisplayText($0, widthMax: Self.valueWidthMax) } }

    mutating func add(_ row: [[UInt8]?], to out: Output) {
        let cells = row.map { makeCell($0) }
        guard columnLayouts == nil else { return printRow(of: cells, to: out) }
        bufferedRows.append(cells)
        bufferedBytes += cells.reduce(0) { $0 + $1.text.bytes.count }
        if bufferedRows.count >= Self.bufferedRowsMax || bufferedBytes >= Self.bufferedBytesMax {
            printBufferedRows(to: out)
        }
    }

    mutating func finish(to out: Output) {
        if columnLayouts == nil { printBufferedRows(to: out) }
        printBorder(to: out)
    }

    private mutating func makeCell(_ value: [UInt8]?) -> Cell {
        guard let value else { return Cell(text: DisplayText("NULL".utf8), isNumber: false, isNull: true) }
        let text = DisplayText(value, widthMax: Self.valueWidthMax)
        hasTruncatedValue = hasTruncatedValue || text.isTruncated
        return Cell(text: text, isNumber: value.looksLikeNumber, isNull: false)
    }

    private mutating func printBufferedRows(to out: Output) {
        columnLayouts = columnNames.indices.map { column in
            let cells = bufferedRows.lazy.compactMap { column < $0.count ? $0[column] : nil }
            let width = cells.reduce(columnNames[column].width) { max($0, $1.text.width) }
            let values = cells.filter { !$0.isNull }
            return ColumnLayout(width: width, isRightAligned: !values.isEmpty && values.allSatisfy(\.isNumber))
        }
        printBorder(to: out)
        printRow(of: columnNames.map { Cell(text: $0, isNumber: false, isNull: false) }, isHead: true, to: out)
        printBorder(to: out)
        for cells in bufferedRows { printRow(of: cells, to: out) }
        bufferedRows = []
    }

    private func printRow(of cells: [Cell], isHead: Bool = false, to out: Output) {
        for (cell, layout) in zip(cells, columnLayouts ?? []) {
            let padding = [UInt8](repeating: 0x20, count: max(0, layout.width - cell.text.width))
            let isRight = layout.isRightAligned && !isHead
            out.write("| ")
            if isRight { out.write(padding) }
            out.write(cell.text.bytes)
            if !isRight { out.write(padding) }
            out.write(" ")
        }
        out.write("|\n")
    }

    private func printBorder(to out: Output) {
        for column in columnLayouts ?? [] { out.write("+" + String(repeating: "-", count: column.width + 2)) }
        out.write("+\n")
    }
}

extension [UInt8] {
    /// Whether the bytes are a decimal number, with an optional sign, fraction and exponent.
    fileprivate var looksLikeNumber: Bool {
        guard count <= 80, let first, first == 0x2D || (0x30...0x39).contains(first), let last,
            (0x30...0x39).contains(last)
        else { return false }
        return Double(String(decoding: self, as: UTF8.self)) != nil
    }
}
