import ClusterModel
import NodeConfig
import Testing

@Suite struct OperatorNameTests {
    @Test func `a name that Unicode takes for an operator's is none`() {
        var tls = NodeSettings(role: .master).tls
        tls.operatorCommonNames = ["Karl"]
        #expect(tls.isOperator("Karl") && !tls.isOperator("\u{212A}arl"))
    }
}
