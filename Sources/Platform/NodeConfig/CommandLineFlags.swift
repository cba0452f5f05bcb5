/// The unparsed settings from the command line. They are validated like those in the file, and override them.
package struct CommandLineFlags: Sendable, Equatable {
    package var role: String?
    package var masterAddress: String?
    package var listenAddress: String?
    package var mysqlListenAddress: String?
    package var mysqlMasterListenAddress: String?
    package var httpListenAddress: String?
    package var dataDirectory: String?
    package var nodeID: String?
    package var site: String?
    package var votes: String?
    package var logLevel: String?
    package var logFormat: String?

    package init() {}
}
