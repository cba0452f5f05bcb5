import NodeConfig
import Testing

struct SecretTrimmingTests {
    @Test(arguments: [
        ("\u{FEFF}key\r\n", "key"), ("key\n\n \t\r\n", "key"), ("key \n\n", "key "), (" a\n\nb\n", " a\n\nb"),
        ("key  ", "key  "), ("\n\n", ""),
    ])
    func `a byte order mark and blank last lines are not part of a secret`(file: String, secret: String) {
        #expect(Secret.trimming(Array(file.utf8)) == Array(secret.utf8))
    }
}
