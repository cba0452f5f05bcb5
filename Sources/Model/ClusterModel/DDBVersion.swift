/// The program version, as shown by `--version` and the status tables.
package enum DDBVersion {
    /// Major, minor and patch, as in semantic versioning.
    package static let text = "0.4.0"
}
