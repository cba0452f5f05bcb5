import Foundation
import FuzzTargets
import Testing

struct CorpusTests {
    /// A parser that crashes ends the test program, as does a target that finds a wrong result.
    @Test(arguments: targets.keys.sorted())
    func `a fuzz target accepts every input of its corpus`(name: String) throws {
        let corpus = URL(filePath: #filePath).appending(path: "../../../../Fuzz/Corpus/\(name).base64").standardized
        let lines = try String(contentsOf: corpus, encoding: .utf8).split(separator: "\n")
        let target = try #require(targets[name])
        #expect(!lines.isEmpty)
        for line in lines { try #require(Data(base64Encoded: String(line))).withUnsafeBytes(target) }
    }
}
