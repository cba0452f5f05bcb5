import AdminClient
import Foundation
import Testing

@testable import Provisioning

struct AppArmorProfileTests {
    @Test func `a data directory is added once, after the operator's own rules`() throws {
        let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString).path
        try FileManager.default.createDirectory(atPath: directory + "/local", withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let profile = AppArmorProfile(directory: directory)
        try "/own r,".write(toFile: profile.localFile, atomically: false, encoding: .utf8)
        #expect(try ["/srv/a", "/srv/a", "/a"].map(profile.addRules) == [true, false, true])
        #expect(throws: CommandFailure.self) { try profile.addRules(for: "/{a,etc}") }
        let rules = try String(contentsOfFile: profile.localFile, encoding: .utf8).split(separator: "\n")
        #expect(
            rules.filter { $0.first != "#" } == ["/own r,", "/srv/a/ r,", "/srv/a/** rwkl,", "/a/ r,", "/a/** rwkl,"]
        )
    }
}
