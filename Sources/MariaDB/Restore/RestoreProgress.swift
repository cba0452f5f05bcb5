/// Describes how far a long step is, with an estimate from its speed so far.
struct RestoreProgress {
    private let step: String
    private let began: ContinuousClock.Instant = .now

    init(_ step: String) { self.step = step }

    func text(done: Int, of total: Int) -> String {
        Self.text(step, done: done, of: total, elapsedSeconds: began.duration(to: .now) / .seconds(1))
    }

    static func text(_ step: String, done: Int, of total: Int, elapsedSeconds: Double) -> String {
        let share: Double = min(1, Double(max(0, done)) / Double(max(1, total)))
        let reached: String = "\(step): \(Int(share * 100)) %"
        guard share > 0 else { return reached }
        let left: Int = Int(min(1e7, elapsedSeconds * (1 - share) / share).rounded(.up))
        let span: String =
            left < 120 ? "\(left) s" : left < 7200 ? "\(left / 60) min" : "\(left / 3600) h \(left / 60 % 60) min"
        return "\(reached), about \(span) left"
    }
}
