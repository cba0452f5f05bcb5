extension ClusterConfiguration {
    /// Each line has a key, a revision, an author and, unless the key was removed, a value. One space separates them.
    ///
    /// This text must not change. Nodes of different releases compare its hash as the configuration's fingerprint, the
    /// reply to `.join` and the message of `.config` carry it, and release 0.3.0 stored it in `cluster.config`.
    package var entriesText: String {
        entries.sorted { $0.key < $1.key }.map {
            "\($0) \($1.revision) \($1.author)" + ($1.value.map { " " + $0 } ?? "") + "\n"
        }.joined()
    }

    /// Returns nil if the text is malformed or too long.
    package init?(entriesText text: some StringProtocol) {
        var entries: [String: Entry] = [:]
        for line in text.utf8.split(separator: 0x0A) {
            let words: [String] = line.split(separator: 0x20, maxSplits: 3, omittingEmptySubsequences: false).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard words.count >= 3, let revision = Int(words[1]), (1...Self.versionMax).contains(revision),
                line.allSatisfy({ $0 >= 0x20 })
            else {
                return nil
            }
            entries[words[0]] = Entry(value: words.dropFirst(3).first, revision: revision, author: words[2])
        }
        self.init(entries: entries)
        if !isWithinLimits { return nil }
    }
}
