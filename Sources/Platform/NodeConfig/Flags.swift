/// The unparsed settings from the command line. They are validated like those in the file, and override them.
package struct Flags: Sendable, Equatable {
    package var role: String?
    package var master: String?
    package var listen: String?
    package var mysqlListen: String?
    package var httpListen: String?
    package var data: String?
    package var id: String?
    package var logLevel: String?
    package var logFormat: String?

    package init() {}
}
