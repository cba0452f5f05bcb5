import TextProtocol

/// Prints a reply event by event, as it is parsed from the `tsv` format.
struct ReplyPrinter {
    private let format: OutputFormat
    private let standardOutput: Output
    private let standardError: Output
    /// The statement's location in a script, which is appended to an error message.
    private let location: String?
    private var table: TableRenderer?
    private var paddedColumnNames: [DisplayText] = []
    private var rowCount = 0

    /// - Parameter format: any format except `json`. JSON replies bypass this printer.
    init(_ format: OutputFormat, out: Output, errors: Output, location: String? = nil) {
        self.location = location
        self.format = format
        self.standardOutput = out
        self.standardError = errors
    }

    mutating func show(_ event: ReplyEvent, after elapsed: Duration) {
        switch event {
        case .ok(let pairs): showOK(pairs, elapsed)
        case .error(let failure): showError(failure)
        case .columns(let columns): return beginResultSet(columns)
        case .row(let row): return show(row)
        case .end(let pairs):
            finishTable()
            showResultSummary(pairs, elapsed)
        case .endError(let failure):
            finishTable()
            showError(failure)
        }
        standardOutput.flush()
    }

    private var isHumanReadable: Bool { format == .table || format == .vertical }

    private func showOK(_ pairs: ReplyPairs, _ elapsed: Duration) {
        guard isHumanReadable, let affected = pairs["affected"] else {
            let explanation = pairs.all.map { $0.value.isEmpty ? $0.key : "\($0.key)=\($0.value)" }
            return standardOutput.write((["OK"] + explanation).joined(separator: " ") + "\n")
        }
        var parts = [
            "\(QuantityFormat.pluralized(affected, "row", "rows")) affected (\(QuantityFormat.secondsText(elapsed)))"
        ]
        if let id = pairs["insert_id"], id != "0" { parts.append("insert id \(id)") }
        parts += warningCountText(pairs)
        if let gtid = pairs["gtid"] { parts.append("gtid \(gtid)") }
        standardOutput.write(parts.joined(separator: ", ") + "\n\n")
    }

    private mutating func beginResultSet(_ columns: [[UInt8]]) {
        rowCount = 0
        switch format {
        case .table: table = TableRenderer(columns: columns)
        case .vertical:
            let texts = columns.map { DisplayText($0) }
            let width = texts.reduce(0) { max($0, $1.width) }
            paddedColumnNames = texts.map { DisplayText([UInt8](repeating: 0x20, count: width - $0.width) + $0.bytes) }
        case .tsv, .json: writeTSVLine(columns)
        }
    }

    private mutating func show(_ row: [[UInt8]?]) {
        rowCount += 1
        switch format {
        case .table: table?.add(row, to: standardOutput)
        case .vertical:
            let stars = String(repeating: "*", count: 27)
            standardOutput.write("\(stars) \(rowCount). row \(stars)\n")
            for (name, value) in zip(paddedColumnNames, row) {
                standardOutput.write(name.bytes)
                standardOutput.write(": ")
                standardOutput.write(value.map { DisplayText($0).bytes } ?? Array("NULL".utf8))
                standardOutput.write("\n")
            }
        case .tsv, .json: writeTSVLine(row)
        }
    }

    /// Prints the rest of the table. An empty result prints nothing, not even borders.
    private mutating func finishTable() {
        if rowCount > 0 { table?.finish(to: standardOutput) }
    }

    private func writeTSVLine(_ values: [[UInt8]?]) {
        var line: [UInt8] = []
        for (index, value) in values.enumerated() {
            if index > 0 { line.append(0x09) }
            if let value { value.withUnsafeBytes { TSV.append($0, to: &line) } } else { TSV.append(nil, to: &line) }
        }
        line.append(0x0A)
        standardOutput.write(line)
    }

    private func showResultSummary(_ pairs: ReplyPairs, _ elapsed: Duration) {
        guard isHumanReadable else { return }
        let count = rowCount == 0 ? "empty set" : "\(QuantityFormat.pluralized(String(rowCount), "row", "rows")) in set"
        standardOutput.write(
            (["\(count) (\(QuantityFormat.secondsText(elapsed)))"] + warningCountText(pairs)).joined(separator: ", ")
                + "\n"
        )
        if table?.hasTruncatedValue == true {
            standardOutput.write(
                "values wider than \(TableRenderer.valueWidthMax) columns are cut; \\G shows them whole\n"
            )
        }
        standardOutput.write("\n")
    }

    private func warningCountText(_ pairs: ReplyPairs) -> [String] {
        guard let count = pairs["warnings"], count != "0" else { return [] }
        return [QuantityFormat.pluralized(count, "warning", "warnings")]
    }

    private func showError(_ failure: ReplyFailure) {
        standardOutput.flush()
        standardError.write("ERROR \(failure.code) (\(failure.sqlState)): ")
        standardError.write(DisplayText(failure.message).bytes)
        if let location { standardError.write(" (\(location))") }
        standardError.write("\n")
        standardError.flush()
    }
}

enum QuantityFormat {
    static func pluralized(_ number: String, _ one: String, _ many: String) -> String {
        "\(number) \(number == "1" ? one : many)"
    }

    /// Formats a duration in seconds, with three decimal places.
    static func secondsText(_ duration: Duration) -> String {
        let (seconds, attoseconds) = duration.components
        let thousandths = String(attoseconds / 1_000_000_000_000_000)
        return "\(seconds).\(String(repeating: "0", count: 3 - thousandths.count))\(thousandths) s"
    }
}
