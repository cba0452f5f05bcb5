import ClusterModel
import Testing

struct GatewayLoginsTests {
    @Test(arguments: [
        ("%", true), ("10.0.0.%", true), ("10.0._.7", true), ("10.0.0.0/255.255.255.0", true), ("app.example", true),
        ("10.0.1.%", false), ("10.0.0.70", false), ("10.0.1.0/255.255.255.0", false), ("127.0.0.1", false),
        ("::1", false),
    ])
    func `a local account is named unless another may match the gateway`(host: String, matches: Bool) {
        #expect(
            GatewayLogins.unmatched([("app", "localhost"), ("app", host), ("other", "%")], gateways: ["10.0.0.7"])
                .isEmpty == matches
        )
    }
}
