import Testing

@testable import SessionRuntime

struct ObjectNamesTests {
    private let definitions = [
        (name: "log_it", body: "INSERT INTO `Audit-Log` VALUES (1)"), (name: "orders", body: "CALL/*!50000log_it*/()"),
        (name: "report", body: "select `d`.`orders`.`id` from `d`.`orders`"), (name: "other", body: "UPDATE audited SET v = 1"),
    ]

    @Test func `a hazard is reached through every definition that leads to it`() {
        let names = ObjectNames(["audit-log"], definitions: definitions)
        for name in ["audit-log", "log_it", "orders", "report", "größe"] { #expect(names.mayBeNamed(by: ["update", name]), "\(name)") }
        #expect(!names.mayBeNamed(by: ["update", "other", "audited"]))
        #expect(names.mayBeNamed(by: nil))
    }

    @Test func `a name without an ASCII word matches everything, and no name matches nothing`() {
        #expect(ObjectNames(["表"]).mayBeNamed(by: ["t"]))
        #expect(!ObjectNames([], definitions: definitions).mayBeNamed(by: nil))
    }
}
