import BlockingClient
import Foundation
import NodeConfig
import Testing

@testable import BackupRepository

struct StoreSettingsTests {
    @Test(arguments: [
        ("s3://b/p", nil, BackupSettings.Addressing.auto, "https://b.s3.r.amazonaws.com"),
        ("s3://a.b", nil, .auto, "https://s3.r.amazonaws.com/a.b"),
        ("s3://b", nil, .path, "https://s3.r.amazonaws.com/b"),
        ("s3://b", "http://store:9000/", .auto, "http://store:9000/b"),
        ("s3://b", "https://store", .virtualHost, "https://b.store"),
    ])
    func `the bucket is in the host or in the path`(
        repository: String,
        endpoint: String?,
        addressing: BackupSettings.Addressing,
        url: String
    ) throws {
        var settings = BackupSettings()
        settings.repository = repository
        settings.endpoint = endpoint
        settings.addressing = addressing
        let address = try S3Address(settings, region: "r")
        #expect("\(address.scheme)//\(address.host)\(address.bucketPath)" == url)
    }

    /// No request is sent: this only decides.
    @Test(arguments: [
        [:], ["HOME": "/home/a"], ["AWS_ACCESS_KEY_ID": "id"],
        ["AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://example.invalid/keys"],
        ["AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://127.0.0.1.example.invalid/"],
        ["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "@example.invalid/"],
    ])
    func `an environment that names no allowed source has no credentials`(environment: [String: String]) {
        #expect(throws: OperationFailure.self) {
            try CredentialSource(BackupSettings(), region: "r", environment: environment)
        }
    }

    @Test func `a shared file has several profiles`() {
        let text =
            """
            # keys\r\n[default]\r\naws_access_key_id=a\r\n[ backup ]\r\nAWS_ACCESS_KEY_ID = b # \
            new\r\n;aws_access_key_id = c\r\n
            """
        #expect(
            ["default", "backup", "other"].map { AWSProfile.section($0, in: text)["aws_access_key_id"] } == [
                "a", "b", nil,
            ]
        )
    }

    @Test(arguments: ["eu-west-1", #""eu-west-1""#, "'eu-west-1'"])
    func `the quotes around a value are not part of it`(value: String) {
        #expect(AWSProfile.section("default", in: "[default]\nregion = \(value)\n")["region"] == "eu-west-1")
    }

    @Test func `a profile supplies what neither the settings nor the variables give`() throws {
        let home = FileManager.default.temporaryDirectory.appending(path: "ddbnode-aws-\(UUID())")
        try FileManager.default.createDirectory(at: home.appending(path: ".aws"), withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: home) }
        let text = """
            [default]
            region = us-west-2
            [backup]
            region = not-a-profile
            [profile backup]
            s3 =
              region = of-one-service
            region = eu-west-1
            endpoint_url = https://store
            """
        try text.write(to: home.appending(path: ".aws/config"), atomically: false, encoding: .utf8)
        var settings = BackupSettings()
        settings.repository = "s3://b"
        func completed(_ variables: [String: String]) -> [String?] {
            let result = settings.completed(by: variables.merging(["HOME": home.path]) { $1 })
            return [result.region, result.endpoint]
        }
        #expect(completed([:]) == [nil, nil])
        #expect(completed(["AWS_PROFILE": "backup"]) == ["eu-west-1", "https://store"])
        #expect(completed(["AWS_CONFIG_FILE": home.path + "/.aws/config"]) == ["us-west-2", nil])
        #expect(completed(["AWS_PROFILE": "backup", "AWS_REGION": "sa-east-1"]) == ["sa-east-1", "https://store"])
        settings.region = "own"
        #expect(completed(["AWS_PROFILE": "backup", "AWS_REGION": "sa-east-1"]) == ["own", "https://store"])
    }
}
