import ClusterModel
import Glibc
import Testing

struct MomentTests {
    @Test func `a moment is written as the C library writes it`() {
        for var seconds in Array(stride(from: -3_000_000_000, to: 20_000_000_000, by: 4_000_037)) + [
            -1, 0, 951_782_400, 4_107_542_400,
        ] {
            var parts = tm()
            var buffer = [UInt8](repeating: 0, count: 40)
            gmtime_r(&seconds, &parts)
            let count = strftime(&buffer, buffer.count, "%Y-%m-%dT%H:%M:%SZ", &parts)
            #expect(Moment(seconds: seconds).text == String(decoding: buffer.prefix(count), as: UTF8.self))
        }
    }
}
