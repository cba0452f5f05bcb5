import Testing

@testable import StatementGate

struct ProgramOpeningTests {
    private func reads(_ body: String) -> EarlierCounts {
        EarlierCounts(
            EarlierCounts.all.members.filter {
                ProgramOpening(Array(body.utf8), for: $0, mode: .standard)?.readsCount == true
            }
        )
    }

    @Test(
        arguments: [
            ("SELECT FOUND_ROWS(), ROW_COUNT(), @@session.error_count", EarlierCounts.all),
            ("BEGIN UPDATE t SET n = 1; SET n = FOUND_ROWS() + ROW_COUNT(); END", .foundRows),
            ("BEGIN DECLARE c CURSOR FOR SELECT 1; SET s = REPLACE(s, 'a', 'b'); RETURN ROW_COUNT(); END", .rowCount),
            (
                """
                BEGIN DECLARE EXIT HANDLER FOR 1062 BEGIN IF a THEN SELECT CASE WHEN b THEN 1 END; END IF; END; DO \
                FOUND_ROWS(); END
                """,
                .foundRows
            ),
            ("BEGIN GET DIAGNOSTICS n = ROW_COUNT; END", [.rowCount, .conditions]),
            ("BEGIN SELECT 1; SHOW WARNINGS; END", .conditions), ("DO (SELECT 1); SELECT FOUND_ROWS()", .foundRows),
            ("SELECT `found_rows`(), SQL%ROWCOUNT", [.foundRows, .rowCount]),
            (
                "BEGIN DECLARE EXIT HANDLER FOR 1062 SELECT FOUND_ROWS(), ROW_COUNT(); INSERT INTO t VALUES (1); END",
                .foundRows
            ),
            (
                "AS PROCEDURE a AS BEGIN SELECT 1; END; FUNCTION b RETURN INT AS BEGIN RETURN FOUND_ROWS(); END; END",
                .foundRows
            ),
        ] as [(String, EarlierCounts)]
    )
    func `a routine reads its caller's count until it replaces it`(body: String, counts: EarlierCounts) {
        #expect(reads(body) == counts)
    }

    @Test(arguments: [
        "BEGIN SELECT SQL_CALC_FOUND_ROWS * FROM t; SET total = FOUND_ROWS(); END",
        "BEGIN DELETE FROM t; SELECT ROW_COUNT(); END",
        "BEGIN IF a THEN SELECT 1; ELSEIF b THEN SELECT 2; END IF; SET n = FOUND_ROWS(); END",
        "BEGIN OPEN c; SET n = FOUND_ROWS(); END",
        "BEGIN /* FOUND_ROWS() */ DECLARE row_count, error_count INT; SET s = 'SELECT FOUND_ROWS()'; END",
        """
        BEGIN DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; GET DIAGNOSTICS CONDITION 1 m = MESSAGE_TEXT; END; \
        DELETE FROM t; END
        """,
        "BEGIN DECLARE CONTINUE HANDLER FOR 1062 SET n = ROW_COUNT(); INSERT INTO t VALUES (1); END", "HANDLER FOR", "",
        """
        BEGIN DECLARE EXIT HANDLER FOR 1062 IF a THEN ROLLBACK; ELSEIF b THEN DO 1; GET DIAGNOSTICS n = NUMBER; END \
        IF; DELETE FROM t; END
        """,
        "BEGIN x := f(); EXCEPTION WHEN OTHERS THEN GET DIAGNOSTICS n = NUMBER; END",
    ])
    func `a routine may read its own counts`(body: String) { #expect(reads(body) == []) }
}
