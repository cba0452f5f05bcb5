import LocalDatabase

/// The sequences that a statement can reach, by naming one of them or an object whose definition does. It overestimates as `ObjectNames` does,
/// but tells databases apart, because many may have the same schema.
struct SequenceReach: Sendable {
    /// The text that runs when a statement names an object. A trigger and a column's default are listed under their table.
    struct Definition: Sendable {
        let database: String, name: String, body: String
        let isView: Bool
    }

    /// The keys (`ObjectNames.key`) of an object and its database.
    private struct Object: Hashable {
        let database: String, name: String

        init(_ database: String, _ name: String) { (self.database, self.name) = (ObjectNames.key(database), ObjectNames.key(name)) }
    }

    let sequences: [SequenceName]
    /// The value of `SharedClientState.routineGeneration` from before the definitions were read. Nil if they have not been read.
    let generation: Int?
    /// The indexes of the sequences that each object reaches, by the keys of its name and of its database.
    private var reached: [String: [String: Set<Int>]] = [:]
    /// The keys of the views that reach a sequence.
    private(set) var views: Set<String> = []

    init(_ sequences: [SequenceName], definitions: [Definition] = [], generation: Int? = nil) {
        self.sequences = sequences
        self.generation = generation
        let objects: [Object] = definitions.map { Object($0.database, $0.name) }
        let words: [Set<String>] = definitions.map { Set(ObjectNames.words($0.body) + [""]) }
        var mentions: [String: [Int]] = [:]
        for index in definitions.indices { for word in words[index] { mentions[word, default: []].append(index) } }
        // Dynamic SQL can name any sequence.
        let dynamic: [Object] = mentions["execute", default: []].map { objects[$0] }
        for (number, sequence) in sequences.enumerated() {
            var pending: [Object] = [Object(sequence.database, sequence.name)] + dynamic
            while let object = pending.popLast() {
                guard reached[object.name, default: [:]][object.database, default: []].insert(number).inserted else { continue }
                for index in mentions[object.name, default: []]
                where objects[index].database == object.database || words[index].contains(object.database) {
                    pending.append(objects[index])
                    if definitions[index].isView { views.insert(objects[index].name) }
                }
            }
        }
    }

    /// - Parameter words: the words of a statement's identifiers, and the key of its current database.
    func sequences(namedBy words: Set<String>) -> [SequenceName] {
        var numbers: Set<Int> = []
        for word in words {
            guard let databases = reached[word] else { continue }
            for database in words { if let found = databases[database] { numbers.formUnion(found) } }
        }
        return numbers.map { sequences[$0] }
    }
}
