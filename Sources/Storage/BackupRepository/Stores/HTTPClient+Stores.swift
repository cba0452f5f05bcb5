import BlockingClient
import CurlClient

extension HTTPClient {
    convenience init(caFile: String?) { self.init(caFile: caFile, responseBytesMax: objectBytesMax) }

    /// A failure is transient unless it concerns certificates or the library.
    func perform(_ request: Request) throws(OperationFailure) -> Response {
        do throws(Failure) { return try send(request) } catch {
            switch error {
            case .missingLibrary: throw OperationFailure(error.description)
            case .certificate: throw OperationFailure("\(error); name a private CA with backup.caFile or AWS_CA_BUNDLE")
            case .transfer(let reason): throw .transient(reason)
            }
        }
    }
}

/// Returns the contents of an XML text's elements of one name. The replies of S3 and STS need no more than this.
func xmlElements(_ name: String, in xml: String) -> [String] {
    let bytes: [UInt8] = Array(xml.utf8)
    let opening: [UInt8] = Array("<\(name)>".utf8)
    let closing: [UInt8] = Array("</\(name)>".utf8)
    var contents: [String] = []
    var start: Int?
    for index in bytes.indices where bytes[index] == UInt8(ascii: "<") {
        if bytes[index...].starts(with: opening) {
            start = index + opening.count
        } else if bytes[index...].starts(with: closing), let first = start.take() {
            contents.append(String(decoding: bytes[first..<index], as: UTF8.self))
        }
    }
    return contents
}
