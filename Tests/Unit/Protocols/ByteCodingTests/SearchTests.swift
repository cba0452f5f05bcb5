import ByteCoding
import Testing

@Suite struct SearchTests {
    @Test(arguments: ["", "a", "ab", "aab", "aba", "bab", "ba", "b"], ["a", "ab", "aab"])
    func `a search agrees with the standard library's`(bytes: String, text: String) {
        #expect(Array(bytes.utf8).contains(text: text) == bytes.contains(text))
    }
}
