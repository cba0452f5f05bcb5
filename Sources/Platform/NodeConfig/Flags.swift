/// The unparsed settings from the command line. They are validated like those in the file, and override them.
package struct Flags: Sendable, Equatable {
    /// `--role`
    package var role: String?
    /// `--master`
    package var master: String?
    /// `--listen`
    package var listen: String?
    /// `--mysql-listen`
    package var mysqlListen: String?
    /// `--http-listen`
    package var httpListen: String?
    /// `--data`
    package var data: String?
    /// `--id`
    package var id: String?
    /// `--log-level`
    package var logLevel: String?
    /// `--log-format`
    package var logFormat: String?

    package init() {}
}
