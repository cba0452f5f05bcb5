extension ConfigReport {
    /// The row without a key has the revision as its value, and the error of a reload as its reason.
    var table: AdminTable {
        AdminTable(
            ["key", "value", "next", "origin", "cluster", "state", "reason", "proven"],
            [[nil, "\(revision)", nil, nil, nil, nil, reloadError, nil]]
                + settings.map {
                    [
                        $0.key, $0.value, $0.nextValue, $0.origin, $0.clusterValue, $0.state.rawValue, $0.reason,
                        $0.provenValue,
                    ]
                }
        )
    }
}
