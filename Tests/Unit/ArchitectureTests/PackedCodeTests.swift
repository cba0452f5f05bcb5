import Testing

/// These forms save a line, and cost the reader a name.
@Suite struct PackedCodeTests {
    /// The hint keeps the slow pattern away from most lines.
    private func lines(with hint: String, matching pattern: some RegexComponent) -> [String] {
        Module.shipped.flatMap(\.files).flatMap { file in
            file.lines.filter { $0.contains(hint) && $0.contains(pattern) }.map { "\(file.name): \($0)" }
        }
    }

    @Test func `no assignment packs several values into a tuple`() {
        #expect(
            lines(with: ") = (", matching: #/(^|let|var|\{) *\([^()=]+,[^()=]+\)(: \(.+\))? = \(($|[^()]*,)/#) == []
        )
    }

    @Test func `no condition binds a value that cannot fail to match`() {
        #expect(lines(with: "case let ", matching: #/case let (\w+|\([\w, ]+\)) = /#) == [])
    }

    @Test func `no comparison has a default as an operand`() {
        let pattern = #/\?\? [\w.$]+ (==|!=|<=?|>=?) | (==|!=|<=?|>=?) [\w.$?\[\]]+ \?\? /#
        #expect(lines(with: " ?? ", matching: pattern) == [])
    }
}
