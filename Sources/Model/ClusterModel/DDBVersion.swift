/// The program version, as shown by `--version` and the status tables.
package enum DDBVersion {
    /// Major, minor and patch, as in semantic versioning.
    package static let text = "0.5.0"
    /// The advice for a node whose release cannot run in one cluster with this one.
    package static let upgradeAdvice: String =
        "upgrade a release before 0.4.0 through 0.4.0, or stop all nodes and upgrade them together"
}
