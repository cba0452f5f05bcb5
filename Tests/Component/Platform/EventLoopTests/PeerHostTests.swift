import EventLoop
import Glibc
import Testing

@Suite struct PeerHostTests {
    @Test func `a socket that has no peer any more is not of this machine`() {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        #expect(PeerHost.remoteAddress(of: descriptor) == "0.0.0.0")
    }
}
