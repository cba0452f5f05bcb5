import Telemetry
import Testing

struct EventSentenceTests {
    /// An event with details needs a template or a summary, because its name alone would omit them.
    @Test func `every audit event with details has a sentence that uses only its own details`() {
        var names: Set<String> = []
        for file in Module.shipped.flatMap(\.files) {
            for call in file.text.matches(of: /(?s)(?:logAndAudit|addEvent)\(\s*"([^"]+)",\s*\[(.+?)\][,\)]/)
            where !call.2.contains("\"summary\"") {
                names.insert(String(call.1))
                guard let template = EventSentences.templates[String(call.1)] else {
                    #expect(!call.2.prefix(40).contains("\": "), "\(call.1) has no template")
                    continue
                }
                for key in template.matches(of: /\{(\w+)\}/) {
                    #expect(call.2.contains("\"\(key.1)\""), "\(call.1): \(key.1)")
                }
            }
        }
        #expect(names.count > 25)
    }
}
