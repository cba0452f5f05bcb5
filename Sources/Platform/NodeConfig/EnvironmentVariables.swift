import JSONCoding
import SystemIO

/// Environment variables, each of which has a second form with the suffix `_FILE` that names a file with the value.
package struct EnvironmentVariables: Sendable {
    /// A variable that cannot be read.
    package struct Failure: Error, Equatable, CustomStringConvertible {
        package let name: String
        package let message: String
        package var description: String { "\(name): \(message)" }

        package init(_ name: String, _ message: String) {
            self.name = name
            self.message = message
        }
    }

    static let settingPrefix: String = "DDBNODE_"
    static let fileSuffix: String = "_FILE"

    private let values: [String: String]

    /// An empty variable counts as unset, because templates produce such variables for values that were left out.
    package init(_ values: [String: String]) { self.values = values.filter { !$0.value.isEmpty } }

    package static var current: EnvironmentVariables { EnvironmentVariables(ProcessEnvironment.all) }

    package var names: [String] { values.keys.sorted() }

    /// Returns the value and the name of the form that gave it. A file's permissions are not checked, because container
    /// platforms mount secrets with their own.
    package func read(_ name: String) throws(Failure) -> (name: String, value: String)? {
        let fileName = name + Self.fileSuffix
        guard let path = values[fileName] else { return values[name].map { (name, $0) } }
        guard values[name] == nil else { throw Failure(fileName, "set either this or \(name), not both") }
        var bytes: [UInt8]
        do throws(FileContent.Failure) {
            bytes = try FileContent.read(path, bytesMax: JSONReader.fileBytesMax).bytes
        } catch {
            throw Failure(fileName, "\(quoted(path)) \(error.explanation)")
        }
        while bytes.last == UInt8(ascii: "\n") || bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        // The cluster secret is trimmed later, because a node accepts both of its readings.
        if name != "DDBNODE_CLUSTER_SECRET" { bytes = Secret.trimming(bytes) }
        guard let text = String(validating: bytes, as: UTF8.self), !text.isEmpty else {
            throw Failure(fileName, "\(quoted(path)) is empty or is not UTF-8 text")
        }
        return (fileName, text)
    }
}

extension SettingKey {
    /// The environment variable of this key, such as `DDBNODE_MYSQL_MASTER_LISTEN` for `mysql.masterListen`.
    package var variableName: String {
        EnvironmentVariables.settingPrefix
            + path.map { $0 == "." ? "_" : ($0.isUppercase ? "_" : "") + $0.uppercased() }.joined()
    }
}

extension EnvironmentVariables {
    /// The values that the text of a variable may stand for, in order of preference.
    static func readings(of text: String) -> [JSONValue] {
        let location = TextLocation(line: 1, column: 1)
        let (json, problems) = JSONReader.read(Array(text.utf8))
        let items = text.split { $0 == "," || $0.isWhitespace }.map {
            JSONValue(content: .string(String($0)), location: location)
        }
        let string = JSONValue(content: .string(text), location: location)
        let list = JSONValue(content: .array(items), location: location)
        guard let json, problems.isEmpty else { return [string, list] }
        return switch json.content {
        case .array, .object: [json, string]
        case .number, .bool: [json, string, list]
        case .null, .string: [string, list]
        }
    }
}
