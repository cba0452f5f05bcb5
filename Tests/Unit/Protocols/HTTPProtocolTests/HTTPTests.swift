import HTTPProtocol
import Testing

@Suite struct HTTPTests {
    private func read(_ text: String, inPiecesOf size: Int = .max) throws(HTTPParseError) -> [HTTPRequest] {
        var reader = HTTPReader()
        var rest = Array(text.utf8)[...]
        var found = [HTTPRequest]()
        while !rest.isEmpty {
            reader.append(rest.prefix(size))
            rest = rest.dropFirst(size)
            while let request = try reader.next() { found.append(request) }
        }
        return found
    }

    private func request(_ headers: String) throws -> HTTPRequest {
        try #require(try read("GET / HTTP/1.1\r\n\(headers)\r\n\r\n").first)
    }

    @Test(arguments: [1, 2, 7, 1000]) func `requests are the same however their bytes are cut`(size: Int) throws {
        let text =
            """
            GET http://a/replica?lag=1%20s&x HTTP/1.1\r\nHost:  a \r\n\r\n\r\nPOST /pause HTTP/1.1\nContent-Length: \
            2\n\n{}OPTIONS / HTTP/1.0\r\n\r\nGET
            """
        let found = try read(text, inPiecesOf: size)
        try #require(found.map(\.path) == ["/replica", "/pause", "/"])
        #expect(found[0].query == ["lag": "1 s", "x": ""] && found[0].headers == ["host": "a"])
        #expect(found[1].body == Array("{}".utf8))
        #expect(found.map(\.isKeepAlive) == [true, true, false])
    }

    @Test func `what a proxy could read otherwise, or is too long, is refused`() {
        let heads: [String: HTTPStatus] = [
            "Content-Length: 1\r\nContent-Length: 1": .badRequest, "Content-Length: +1": .badRequest,
            "Content-Length : 1": .badRequest, "A: b\r\n c": .badRequest, "A: b\rC: d": .badRequest,
            "Transfer-Encoding: chunked": .lengthRequired,
            "Content-Length: 4097": .bodyTooLarge,
            "Content-Length: 99999999999999999999": .bodyTooLarge,
            "A: " + String(repeating: "b", count: 16 << 10): .headTooLarge,
        ]
        for (head, status) in heads {
            #expect(#expect(throws: HTTPParseError.self) { try request(head) }?.status == status, "\(head.prefix(50))")
        }
        for text in [".status", "SELECT 1\n\n", "GET /?%4 HTTP/1.1\n\n", "PRI * HTTP/2.0\r\n\r\n"] {
            #expect(throws: HTTPParseError.self) { try read(text) }
        }
    }

    @Test func `a password may hold a colon`() throws {
        let found = try #require(try request("authorization: basic YW5uYTphOmI=").credentials)
        #expect(found.user == Array("anna".utf8) && found.password == Array("a:b".utf8))
        #expect(try request("Authorization: Basic YW5uYQ==").credentials == nil)
    }

    @Test func `what other sites make a browser send is known`() throws {
        #expect(try !request("Host: a:1\r\nOrigin: http://a:1").isCrossOrigin)
        for head in ["Host: a:1\r\nOrigin: http://a:2", "Origin: null", "Sec-Fetch-Site: same-site"] {
            #expect(try request(head).isCrossOrigin)
        }
        #expect(
            try ["127.0.0.1:1", "[::1]:1", "localhost", "127.0.0.1.example"].map {
                try request("Host: \($0)").isSafeFromDNSRebinding
            } == [
                true, true, true, false,
            ]
        )
    }

    @Test func `HEAD and OPTIONS get no body`() {
        for (method, end) in [
            ("GET", "Length: 1\r\n\r\nx"), ("HEAD", "Length: 1\r\n\r\n"), ("OPTIONS", "Length: 0\r\n\r\n"),
        ] {
            var out: [UInt8] = []
            HTTPResponse(.ok, type: "text/plain", body: [0x78]).encode(answering: method, isLast: false, into: &out)
            #expect(String(decoding: out, as: UTF8.self).hasSuffix(end))
        }
    }
}
