import Testing

@testable import IngestAPI

struct RetentionPeriodTests {
    private static let now = WallTime(seconds: 1_700_000_000)

    @Test(
        arguments: [("1mo", 31), ("6mo", 186), ("1y", 366), ("10y", 3653), ("1y 2mo 1w", 435)]
            as [(String, Int)])
    func monthsAndYearsAreNeverShorterThanTheCalendars(text: String, days: Int) {
        #expect(RetentionPeriod.parse(text) == .seconds(days * 86_400))
    }

    @Test(arguments: ["6m", "6 m", "2m15d", "1y6m", "1h30m", "6M", "6 months", "300y", "6"])
    func anAmbiguousOrUnknownUnitIsRefused(text: String) {
        #expect(RetentionPeriod.parse(text) == nil)
    }

    @Test(arguments: ["6min", "90min", "36h", "186d", "61s", "1500ms", "1001ms"])
    func aPrintedPeriodIsAcceptedBack(text: String) {
        #expect(RetentionPeriod.parse(text).map(RetentionPeriod.text) == text)
    }

    @Test(arguments: ["6m", "2m15d"])
    func aPinDoesNotExpireAfterAnAmbiguousDuration(text: String) throws {
        let query = try QueryString.parse("expire-in=" + text)
        #expect(throws: ParameterError.self) { try PinParameters(parsing: query, now: Self.now) }
        #expect(try TokenParameters(parsing: query, now: Self.now).expireAt != nil)
    }

    @Test(arguments: ["90min", "1h30m", "1h30m0s", "90m0s"])
    func aPinTakesTheMinutesThatGoWrites(text: String) throws {
        let pin = try PinParameters(parsing: QueryString.parse("expire-in=" + text), now: Self.now)
        #expect(pin.expiry == .after(.seconds(5400)))
    }

    @Test func aStoredImportKeepsItsMinutes() throws {
        let query = try QueryString.parse(stored: "name=d&expire-in=30m")
        let stored = try ImportParameters(parsing: query, now: Self.now)
        #expect(stored.add.pin.expiry == .after(.seconds(1800)))
    }
}
