import ByteCoding
import Digests

/// Signs requests with AWS Signature Version 4.
///
/// Source: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
struct RequestSigner: Sendable {
    let accessKeyID: String
    let secretKey: String
    let region: String

    static func escaped(_ text: String, keepsSlashes: Bool = false) -> String {
        text.utf8.map { byte in
            let character = Character(Unicode.Scalar(byte))
            let isKept =
                character.isASCII
                && (character.isLetter || character.isNumber || "-._~".contains(character)
                    || keepsSlashes && character == "/")
            return isKept ? String(character) : "%" + Hex.encode([byte]).uppercased()
        }.joined()
    }

    static func queryText(_ query: [String: String]) -> String {
        query.map { (escaped($0), escaped($1)) }.sorted(by: <).map { "\($0)=\($1)" }.joined(separator: "&")
    }

    /// - Parameter headers: have names in lower case, and include `host`, `x-amz-date` and `x-amz-content-sha256`.
    func authorization(_ method: String, path: String, query: [String: String], headers: [String: String]) -> String {
        let sorted = headers.sorted(by: <)
        let time = headers["x-amz-date"] ?? ""
        let names = sorted.map(\.key).joined(separator: ";")
        let request = [
            method, Self.escaped(path, keepsSlashes: true), Self.queryText(query),
            sorted.map { "\($0):\($1)\n" }.joined(), names, headers["x-amz-content-sha256"] ?? "",
        ]
        let scope = [String(time.prefix(8)), region, "s3", "aws4_request"]
        let digest = Hex.encode(Digests.sha256(Array(request.joined(separator: "\n").utf8)))
        let text = ["AWS4-HMAC-SHA256", time, scope.joined(separator: "/"), digest].joined(separator: "\n")
        let signature = (scope + [text]).reduce(Array("AWS4\(secretKey)".utf8)) {
            Digests.hmacSHA256(key: $0, Array($1.utf8))
        }
        return
            """
            AWS4-HMAC-SHA256 \
            Credential=\(accessKeyID)/\(scope.joined(separator: "/")),SignedHeaders=\(names),Signature=\(Hex.encode(signature))
            """
    }
}
