/// A point in time, in whole seconds since 1970.
package struct Moment: Comparable, Hashable, Sendable {
    package let seconds: Int

    package init(seconds: Int) { self.seconds = seconds }

    package static func < (left: Moment, right: Moment) -> Bool { left.seconds < right.seconds }

    /// For example, `2026-01-31T12:00:00Z`.
    package var text: String {
        func padded(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let secondOfDay: Int = (seconds % 86_400 + 86_400) % 86_400
        let date: (year: Int, month: Int, day: Int) = Self.date(daysSince1970: (seconds - secondOfDay) / 86_400)
        let time: String = [secondOfDay / 3600, secondOfDay / 60 % 60, secondOfDay % 60].map(padded).joined(
            separator: ":"
        )
        return "\(date.year)-\(padded(date.month))-\(padded(date.day))T\(time)Z"
    }

    private static func date(daysSince1970: Int) -> (year: Int, month: Int, day: Int) {
        // The Gregorian calendar repeats every 400 years.
        let cycleDays: Int = 146_097
        var days: Int = (daysSince1970 % cycleDays + cycleDays) % cycleDays
        var year: Int = 1970 + (daysSince1970 - days) / cycleDays * 400
        var leapDays: Int { year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 1 : 0 }
        while days >= 365 + leapDays {
            days -= 365 + leapDays
            year += 1
        }
        var month: Int = 1
        for length in [31, 28 + leapDays, 31, 30, 31, 30, 31, 31, 30, 31, 30] {
            guard days >= length else { break }
            days -= length
            month += 1
        }
        return (year, month, days + 1)
    }
}
