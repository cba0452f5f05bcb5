/// The version that a slave offers with `.forwarded <slave> <version>`. It decides the form of everything after the master's answer.
package enum ForwardingVersion: Int, Sendable {
    /// Requests are wrapped in the text protocol. Only releases up to 0.2.0 need it; see `ReleasedForwarding.swift`.
    case text = 5
    /// Both directions carry frames: a MariaDB packet whose first byte is the kind of a `ForwardedRequest` or a `ForwardedReply`.
    case frames = 6
}
