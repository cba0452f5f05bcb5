package import BlockingClient

/// Named objects that appear completely or not at all. Every call blocks.
///
/// A remote store can wrongly say that an object is absent, or omit names from a listing. Only what it returns is
/// evidence.
protocol ObjectStore: Sendable {
    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure)
    /// Returns nil if the store says that there is no such object.
    func get(_ name: String) throws(OperationFailure) -> [UInt8]?
    /// Returns a page of the sorted names of a directory's objects and directories.
    ///
    /// - Parameters:
    ///   - name: the store may omit the names up to this one.
    ///   - token: the `next` of the previous page.
    func list(_ directory: String, after name: String, continuing token: String?) throws(OperationFailure) -> ObjectPage
    /// Removes an object or an empty directory, if it exists.
    func remove(_ name: String) throws(OperationFailure)
    /// How long to wait before each further attempt to find what should exist.
    var recheckPausesMs: [Int] { get }
}

struct ObjectPage {
    let names: [String]
    /// Nil on the last page.
    var next: String?
}

/// It receives the reason why a request is being repeated, and nil when that has ended. Any thread can call it.
package typealias TroubleHandler = @Sendable (String?) -> Void

/// The object that makes a location a repository.
package let repositoryHeaderName: String = "ddbnode-repository"

/// The limit on one object, which exceeds anything that a node writes.
let objectBytesMax: Int = 64 << 20

extension OperationFailure {
    /// The failures that callers tell apart. No server error has these numbers.
    package enum ObjectFault: UInt32 {
        case damaged = 1, missing
        /// The store has denied the request, as a retention rule makes it do.
        case refused
    }

    init(_ fault: ObjectFault, _ description: String) {
        self.init(description)
        number = fault.rawValue
    }

    package var objectFault: ObjectFault? { ObjectFault(rawValue: number) }
    package var isLostObject: Bool { objectFault == .damaged || objectFault == .missing }
}
