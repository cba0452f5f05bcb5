/// Turns the problems of each moment into alarms, reminders and recoveries.
///
///     absent ──appears──► pending ──has lasted for the delay──► raised ──has been absent for the delay──► absent
///
/// A pending problem's absence counts against its presence, so one that comes and goes is raised if it prevails.
package struct AlarmWatch: Sendable {
    package struct Observation: Equatable, Sendable {
        package let alarm: Alarm
        /// The time for which routine work or another problem explains this one.
        package let holdMs: Int

        package init(_ alarm: Alarm, holdMs: Int = 0) {
            self.alarm = alarm
            self.holdMs = holdMs
        }
    }

    /// A master passes these on to its successor.
    package struct Raised: Equatable, Codable, Sendable {
        package let alarm: Alarm
        package var announcedAtUnixMs: Int
    }

    private struct Pending {
        var presentMs: Int = 0
        var heldMs: Int = 0
    }

    package static let reminderMs: Int = 86_400_000
    /// The watcher may have been suspended, and has seen nothing in that time.
    private static let stepMsMax: Int = 5000

    package private(set) var raised: [String: Raised] = [:]
    private var pending: [String: Pending] = [:]
    private var absentSinceMs: [String: Int] = [:]
    private var lastCheckMs: Int?

    package init() {}

    /// Continues the alarms that a former master has announced.
    package mutating func adopt(_ others: [Raised]) {
        for other in others where raised[other.alarm.key] == nil { raised[other.alarm.key] = other }
    }

    /// Forgets all alarms but those of one kind, because another node speaks for them now. Returns their keys.
    package mutating func handOver(keeping kind: ProblemKind) -> [String] {
        let keys: [String] = raised.filter { $0.value.alarm.kind != kind }.map(\.key)
        for key in keys {
            raised[key] = nil
            absentSinceMs[key] = nil
        }
        return keys
    }

    /// Returns the messages to send. Of several observations with one key, the first counts.
    package mutating func check(_ observations: [Observation], delayMs: Int, nowMs: Int, unixMs: Int) -> [Alarm] {
        let stepMs: Int = min(Self.stepMsMax, nowMs - (lastCheckMs ?? nowMs))
        lastCheckMs = nowMs
        let present: [String: Observation] = Dictionary(observations.map { ($0.alarm.key, $0) }) { first, _ in first }
        var messages: [Alarm] = []
        for key in Set(present.keys).union(raised.keys).union(pending.keys).sorted() {
            switch (present[key], raised[key]) {
            case (let seen?, nil):
                guard hasLasted(seen, stepMs: stepMs, delayMs: delayMs) else { continue }
                pending[key] = nil
                raised[key] = Raised(alarm: seen.alarm, announcedAtUnixMs: unixMs)
                messages.append(seen.alarm)
            case (let seen?, let known?):
                absentSinceMs[key] = nil
                guard abs(unixMs - known.announcedAtUnixMs) >= Self.reminderMs else { continue }
                // The kind stays, because a receiver may pair the recovery with the first message by it.
                var reminder: Alarm = known.alarm
                reminder.text = seen.alarm.text
                raised[key] = Raised(alarm: reminder, announcedAtUnixMs: unixMs)
                messages.append(reminder)
            case (nil, let known?):
                // A node that does not answer cannot say that its problem is over.
                guard present[known.alarm.subject]?.alarm.kind != .nodeUnreachable else { continue }
                let sinceMs: Int = absentSinceMs[key] ?? nowMs
                absentSinceMs[key] = sinceMs
                guard nowMs - sinceMs >= delayMs else { continue }
                absentSinceMs[key] = nil
                raised[key] = nil
                var recovery: Alarm = known.alarm
                recovery.state = .recovered
                messages.append(recovery)
            case (nil, nil):
                pending[key]?.presentMs -= stepMs
                if let presentMs = pending[key]?.presentMs, presentMs <= 0 { pending[key] = nil }
            }
        }
        return messages
    }

    private mutating func hasLasted(_ seen: Observation, stepMs: Int, delayMs: Int) -> Bool {
        var state: Pending = pending[seen.alarm.key] ?? Pending()
        // A new problem may have begun just now.
        let passedMs: Int = pending[seen.alarm.key] == nil ? 0 : stepMs
        let isHeld: Bool = state.heldMs < seen.holdMs
        if isHeld { state.heldMs += passedMs } else { state.presentMs += passedMs }
        pending[seen.alarm.key] = state
        return !isHeld && state.presentMs >= delayMs
    }
}
