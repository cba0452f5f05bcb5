package import ClusterModel
import Glibc

/// The operations that need this machine's clock or time zone.
extension Moment {
    package static var now: Moment { Moment(seconds: time(nil)) }

    /// Parses a span that ends now, such as `10m ago`, `2 hours ago` or `1h30m ago`.
    package init?(ago text: String, now: Moment = .now) {
        let units: [(names: [Substring], seconds: Int)] = [
            (["s", "sec", "secs", "second", "seconds"], 1), (["m", "min", "mins", "minute", "minutes"], 60),
            (["h", "hour", "hours"], 3600), (["d", "day", "days"], 86_400), (["w", "week", "weeks"], 604_800),
        ]
        guard let span = text.lowercased().wholeMatch(of: /\s*((?:[0-9]{1,7}\s*[a-z]+\s*){1,5})\sago\s*/)?.1 else {
            return nil
        }
        var seconds: Int = now.seconds
        for part in span.matches(of: /([0-9]+)\s*([a-z]+)/) {
            guard let count = Int(part.1), let unit = units.first(where: { $0.names.contains(part.2) }) else {
                return nil
            }
            seconds -= count * unit.seconds
        }
        self.init(seconds: max(0, seconds))
    }

    /// Parses ISO 8601 with `T` or a space. Without `Z`, `UTC` or an offset, the time is in this machine's zone.
    package init?(_ text: String) {
        guard
            let match = text.wholeMatch(
                of: /(\d{4})-(\d\d)-(\d\d)[T\x20](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?\x20?(Z|UTC|[+-]\d\d(?::?\d\d)?)?/
            )
        else { return nil }
        let numbers = [match.1, match.2, match.3, match.4, match.5, match.6 ?? "0"].map { Int32($0) ?? -1 }
        var parts = tm()
        parts.tm_year = numbers[0] - 1900
        parts.tm_mon = numbers[1] - 1
        parts.tm_mday = numbers[2]
        parts.tm_hour = numbers[3]
        parts.tm_min = numbers[4]
        parts.tm_sec = numbers[5]
        parts.tm_isdst = -1
        let digits = (match.7 ?? "").filter(\.isNumber)
        let offset =
            ((Int(digits.prefix(2)) ?? 0) * 3600 + (Int(digits.dropFirst(2)) ?? 0) * 60)
            * (match.7?.first == "-" ? -1 : 1)
        self.init(seconds: match.7 == nil ? mktime(&parts) : timegm(&parts) - offset)
        // Both functions turn a time that does not exist into another one.
        guard
            [parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec] == Array(numbers.dropFirst())
        else { return nil }
    }
}
