import Dispatch
import Glibc
import TLS
import Testing

@testable import EventLoop

@Suite struct SecretFallbackTests {
    private let current = Array("the current secret".utf8)
    private let former = Array("the former secret".utf8)

    private func failHandshake(_ encryption: Encryption, with address: String) throws {
        let channel = Channel(try EventLoop(on: .global()), socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0))
        encryption.startTLS(channel, to: address)
        channel.fail(TransportError("the peer has another key"))
    }

    @Test func `a former secret stays in use for its peer until it fails`() throws {
        let encryption = Encryption(
            Encryption.Secrets(current, former: [former]),
            isRequired: true,
            fallbackDurationMs: 0
        )
        try failHandshake(encryption, with: "a:1")
        #expect(encryption.secret(to: "a:1") == former)
        #expect(encryption.secret(to: "b:1") == current)
        try failHandshake(encryption, with: "a:1")
        #expect(encryption.secret(to: "a:1") == current)
    }
}
