import ByteCoding
import Foundation
import Testing

@Suite struct ByteCodingTests {
    @Test func `hexadecimal digits are in lower case, two for each byte`() {
        #expect(Hex.encode([0x00, 0x09, 0x0f, 0xa0, 0xff]) == "00090fa0ff")
        #expect(Hex.encode("aä") == "61c3a4")
    }

    @Test func `base64 agrees with Foundation for every length and byte, with or without padding`() {
        for count in 0...256 {
            let bytes = (0..<count).map { UInt8(255 - $0) }
            let text = Data(bytes).base64EncodedString()
            #expect(Base64.encode(bytes) == text)
            #expect(Base64.decode(text) == bytes)
            #expect(Base64.decode(text.prefix { $0 != "=" }) == bytes)
        }
    }

    @Test(arguments: ["QUJD\n", "QU JD", "QUJ-", "QUJ_", "QUJä"])
    func `base64 with another character is refused`(text: String) { #expect(Base64.decode(text) == nil) }
}
