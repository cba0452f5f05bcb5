/// The queries that a replica sends before it requests the binlog. Anything else is `unknown`.
enum ReplicaQuery: Equatable {
    /// `SELECT UNIX_TIMESTAMP()`
    case unixTimestamp
    /// `SELECT @name` or `SELECT @@global.name`; `column` is the expression as it was written.
    case select(Expression, column: String)
    /// `SHOW VARIABLES LIKE 'name'`
    case showVariable(String)
    /// `SET @name = …, …`
    case set([Assignment])
    /// `SET NAMES …`, which has no effect because every response is ASCII.
    case setNames
    case unknown

    enum Expression: Equatable {
        /// A literal, with nil for NULL.
        case literal(String?)
        /// A user variable's lowercase name.
        case userVariable(String)
        /// A system variable's lowercase name, without the scope.
        case systemVariable(String)
    }

    struct Assignment: Equatable {
        let name: String
        let value: Expression
    }

    init(_ text: String) {
        var scanner = Scanner(text)
        self = scanner.parseQuery() ?? .unknown
        if !scanner.isAtEnd { self = .unknown }
    }
}

/// Scans a statement from left to right. A method that returns nil or false may have consumed some input.
private struct Scanner {
    private var unreadText: Substring

    init(_ text: String) {
        unreadText = text[...]
        while unreadText.last == ";" || unreadText.last?.isWhitespace == true { unreadText.removeLast() }
    }

    var isAtEnd: Bool { unreadText.isEmpty }

    mutating func parseQuery() -> ReplicaQuery? {
        if skip(word: "select") { return parseSelect() }
        if skip(word: "show") { return parseShowVariables() }
        guard skip(word: "set") else { return nil }
        guard !skip(word: "names") else {
            unreadText = ""
            return .setNames
        }
        return parseAssignments().map(ReplicaQuery.set)
    }

    private mutating func parseSelect() -> ReplicaQuery? {
        skipSpaces()
        let column = String(unreadText)
        if column.lowercased() == "unix_timestamp()" {
            unreadText = ""
            return .unixTimestamp
        }
        return parseExpression().map { .select($0, column: column) }
    }

    private mutating func parseShowVariables() -> ReplicaQuery? {
        _ = skip(word: "global") || skip(word: "session")
        guard skip(word: "variables"), skip(word: "like"), case .literal(let name?) = parseExpression() else {
            return nil
        }
        return .showVariable(name.lowercased())
    }

    private mutating func parseAssignments() -> [ReplicaQuery.Assignment]? {
        var found: [ReplicaQuery.Assignment] = []
        repeat {
            guard case .userVariable(let name) = parseExpression() else { return nil }
            _ = skip(":")
            guard skip("="), let value = parseExpression() else { return nil }
            found.append(ReplicaQuery.Assignment(name: name, value: value))
        } while skip(",")
        return found
    }

    private mutating func parseExpression() -> ReplicaQuery.Expression? {
        if skip("@") {
            guard skip("@") else { return parseIdentifier().map(ReplicaQuery.Expression.userVariable) }
            guard let first = parseIdentifier() else { return nil }
            guard ["global", "session"].contains(first), skip(".") else { return .systemVariable(first) }
            return parseIdentifier().map(ReplicaQuery.Expression.systemVariable)
        }
        if skip("'") { return parseStringLiteral() }
        if skip(word: "null") { return .literal(nil) }
        let number = unreadText.prefix { "0"..."9" ~= $0 || $0 == "." || $0 == "-" }
        guard !number.isEmpty else { return nil }
        unreadText = unreadText[number.endIndex...]
        return .literal(String(number))
    }

    /// Reads up to the closing quote, resolving doubled quotes and backslash escapes.
    private mutating func parseStringLiteral() -> ReplicaQuery.Expression? {
        var text = ""
        while let character = unreadText.popFirst() {
            switch character {
            case "\\":
                guard let escaped = unreadText.popFirst() else { return nil }
                text.append(escaped)
            case "'":
                guard unreadText.first == "'" else { return .literal(text) }
                text.append(unreadText.removeFirst())
            default:
                text.append(character)
            }
        }
        return nil
    }

    private mutating func parseIdentifier() -> String? {
        let name = unreadText.prefix { $0 == "_" || $0.isASCII && ($0.isLetter || $0.isNumber) }
        guard !name.isEmpty else { return nil }
        unreadText = unreadText[name.endIndex...]
        return name.lowercased()
    }

    private mutating func skipSpaces() { unreadText = unreadText.drop(while: \.isWhitespace) }

    private mutating func skip(_ character: Character) -> Bool {
        skipSpaces()
        guard unreadText.first == character else { return false }
        unreadText.removeFirst()
        return true
    }

    /// Consumes `word`, given in lowercase, if it is the next whole word.
    private mutating func skip(word: String) -> Bool {
        skipSpaces()
        let here = unreadText.prefix { $0.isLetter || $0 == "_" }
        guard here.lowercased() == word else { return false }
        unreadText = unreadText[here.endIndex...]
        return true
    }
}
