package import BlockingClient
import ClusterModel
import CurlClient
import JSONCoding
package import NodeConfig
import NodeLogging
import SystemIO

struct AccessKeys: Equatable, Sendable {
    let id: String
    let secret: String
    var sessionToken: String?
    var expiry: Moment?
}

/// Where a store's keys come from. Only a source that the settings or the environment name is used, so instance
/// metadata never is.
///
/// Source: https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html
enum CredentialSource: Equatable, Sendable {
    case fixed(AccessKeys)
    case secretFile(id: String, path: String, sessionToken: String?)
    case webIdentity(tokenFile: String, role: String, session: String, endpoint: String)
    case profile(AWSProfile)
    case container(url: String, token: String?, tokenFile: String?)

    private static let fileBytesMax: Int = 1 << 20

    /// The order is that of Amazon's SDKs.
    init(_ settings: BackupSettings, region: String, environment: [String: String]) throws(OperationFailure) {
        let id: String? = settings.accessKeyID ?? environment["AWS_ACCESS_KEY_ID"]
        let token: String? = environment["AWS_SESSION_TOKEN"]
        if let id, let path = settings.secretKeyFile {
            self = .secretFile(id: id, path: path, sessionToken: token)
        } else if let id, let secret = environment["AWS_SECRET_ACCESS_KEY"] {
            self = .fixed(AccessKeys(id: id, secret: secret, sessionToken: token))
        } else if let file = environment["AWS_WEB_IDENTITY_TOKEN_FILE"], let role = environment["AWS_ROLE_ARN"] {
            let endpoint: String =
                environment["AWS_ENDPOINT_URL_STS"] ?? environment["AWS_ENDPOINT_URL"]
                ?? "https://sts.\(region).\(amazonDomain(of: region))"
            self = .webIdentity(
                tokenFile: file,
                role: role,
                session: environment["AWS_ROLE_SESSION_NAME"] ?? "ddbnode",
                endpoint: endpoint
            )
        } else if environment["AWS_SHARED_CREDENTIALS_FILE"] != nil || environment["AWS_PROFILE"] != nil,
            let profile = AWSProfile(environment)
        {
            self = .profile(profile)
        } else if let url = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map({ "http://169.254.170.2" + $0 })
            ?? environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"]
        {
            guard Self.isContainerEndpoint(url) else {
                throw OperationFailure(
                    "the container's credentials URL must use https, a loopback address, or the address of ECS or EKS"
                )
            }
            self = .container(
                url: url,
                token: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"],
                tokenFile: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"]
            )
        } else {
            throw OperationFailure(
                "\(settings.repository ?? "the store") needs credentials: set AWS_ACCESS_KEY_ID and "
                    + "AWS_SECRET_ACCESS_KEY, "
                        + """
                        or backup.accessKeyId and backup.secretKeyFile, or name a shared file, a web identity or a \
                        container endpoint
                        """
            )
        }
    }

    private static func isContainerEndpoint(_ url: String) -> Bool {
        url.hasPrefix("https://")
            || url.wholeMatch(
                of: /http:\/\/(localhost|127(\.\d{1,3}){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])(:\d+)?(\/\S*)?/
            ) != nil
    }

    func fetch(_ http: HTTPClient) throws(OperationFailure) -> AccessKeys {
        switch self {
        case .fixed(let keys): return keys
        case .secretFile(let id, let path, let token):
            return AccessKeys(
                id: id,
                secret: String(decoding: try readBackupSecret(path).bytes, as: UTF8.self),
                sessionToken: token
            )
        case .profile(let profile):
            let values: [String: String] = try OperationFailure.catching(profile.values)
            return try Self.keys(
                ["aws_access_key_id", "aws_secret_access_key", "aws_session_token", ""].map { values[$0] },
                from: profile.description
            )
        case .webIdentity(let file, let role, let session, let endpoint):
            let form: [String: String] = [
                "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role,
                "RoleSessionName": session, "WebIdentityToken": try Self.text(of: file),
            ]
            let request: HTTPClient.Request = HTTPClient.Request(
                method: "POST",
                url: endpoint,
                headers: ["content-type": "application/x-www-form-urlencoded"],
                body: Array(RequestSigner.queryText(form).utf8)
            )
            let reply: String = try Self.send(request, http).text
            let names: [String] = ["AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration"]
            return try Self.keys(names.map { xmlElements($0, in: reply).first }, from: endpoint)
        case .container(let url, let token, let file):
            var request: HTTPClient.Request = HTTPClient.Request(url: url, usesProxy: false)
            request.headers["authorization"] = try file.map(Self.text) ?? token
            guard request.headers.values.allSatisfy(Self.isOneLine) else {
                throw OperationFailure("the container's authorization token has several lines")
            }
            let values: [String: String] = JSON.members(of: try Self.send(request, http).body) ?? [:]
            return try Self.keys(
                ["AccessKeyId", "SecretAccessKey", "Token", "Expiration"].map { values[$0] },
                from: url
            )
        }
    }

    private static func isOneLine(_ text: String) -> Bool { text.utf8.allSatisfy { $0 >= 0x20 } }

    /// - Parameter values: the ID, the secret, the session token and the expiry.
    private static func keys(_ values: [String?], from origin: String) throws(OperationFailure) -> AccessKeys {
        guard let id = values[0], let secret = values[1], values.allSatisfy({ isOneLine($0 ?? "") }) else {
            throw OperationFailure("\(origin) has no access key and secret key")
        }
        return AccessKeys(id: id, secret: secret, sessionToken: values[2], expiry: values[3].flatMap { Moment($0) })
    }

    private static func send(_ request: HTTPClient.Request, _ http: HTTPClient) throws(OperationFailure)
        -> HTTPClient.Response
    {
        var failure: OperationFailure
        do throws(OperationFailure) {
            let response: HTTPClient.Response = try http.perform(request)
            if response.isSuccess { return response }
            failure = OperationFailure(
                "status \(response.status) \(xmlElements("Code", in: response.text).first?.prefix(60) ?? "")"
            )
            failure.isTransient = response.isWorthRetrying
        } catch { failure = error }
        let text: String = "\(request.url) gives no credentials: \(failure)"
        throw failure.isTransient ? .transient(text) : OperationFailure(text)
    }

    private static func text(of path: String) throws(OperationFailure) -> String {
        guard let bytes = try OperationFailure.catching({ try FileIO.readAll(path, bytesMax: fileBytesMax) }) else {
            throw OperationFailure("the credentials file \(path) does not exist")
        }
        return String(decoding: Secret.trimming(bytes), as: UTF8.self)
    }
}

func amazonDomain(of region: String) -> String { region.hasPrefix("cn-") ? "amazonaws.com.cn" : "amazonaws.com" }

/// Reads the repository's key, or the store's secret key.
///
/// Container platforms choose the owner and the mode of what they mount, so a file that the environment names may have
/// any. Another file may be readable by its group too.
package func readBackupSecret(_ path: String) throws(OperationFailure) -> Secret {
    let isMounted: Bool = ["DDBNODE_BACKUP_KEY_FILE", "DDBNODE_BACKUP_SECRET_KEY_FILE"].contains {
        ProcessEnvironment.all[$0] == path
    }
    do throws(SecretFile.Refusal) { return try SecretFile.read(path, readers: isMounted ? .anyone : .group) } catch {
        throw OperationFailure("a backup key cannot be read: \(error)")
    }
}

extension BackupSettings {
    /// Returns the keys that the environment or a shared file gives, unless they are temporary.
    package func lastingKeys(in environment: [String: String]) -> (id: String, secret: String)? {
        switch try? CredentialSource(self, region: "", environment: environment.filter { !$0.value.isEmpty }) {
        case nil, .webIdentity?, .container?: return nil
        case let source?:
            guard let keys = try? source.fetch(HTTPClient(caFile: nil)), keys.sessionToken == nil else { return nil }
            return (keys.id, keys.secret)
        }
    }
}
