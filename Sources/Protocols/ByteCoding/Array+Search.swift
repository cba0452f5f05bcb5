extension [UInt8] {
    /// Whether these bytes have the UTF-8 of the text, which is not empty. The standard library's search is not
    /// specialized, and costs microseconds even for a short statement.
    package func contains(text: String) -> Bool {
        let wanted: [UInt8] = Array(text.utf8)
        return indices.contains { self[$0] == wanted[0] && self[$0...].starts(with: wanted) }
    }
}
