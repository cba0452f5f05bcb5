"""Joins the neighbouring statements of a session into multi-statement requests, compound statements and procedures."""

import re
from dataclasses import replace
from random import Random

from .workload import XID, Channel, Step

# Each form is the text before and after the statements.
BLOCK, CONDITION = ("BEGIN NOT ATOMIC ", "; END"), ("IF 1 THEN ", "; END IF")
# A handler hides errors from the client, and thus from the node.
HANDLER = ("BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; ", "; END")
# MariaDB never ends the result of a statement with RETURNING whose error a handler catches. EXECUTE may run such a statement.
UNHANDLED = re.compile("RETURNING|^EXECUTE")
CONTROL = re.compile(r"BEGIN$|START |COMMIT|ROLLBACK$|XA |SET (autocommit|(SESSION )?TRANSACTION)")
# An error packet reports neither the status nor the settings that the statements before it have left.
FAILURE = "SIGNAL SQLSTATE '45000'"
# This statement commits the open transaction, and then fails.
FAILING_DDL = "TRUNCATE missing"
STATEMENTS_MAX = 3


class Bundler:
    def __init__(self, dice: Random, share: float, with_control: bool = False, with_procedures: bool = False) -> None:
        """An error skips the rest of a bundle. Without `with_control`, transaction control stays outside, so that each block still ends."""
        self.dice, self.share, self.with_control, self.with_procedures = dice, share, with_control, with_procedures
        # The DDL of the procedures that the bundles call.
        self.procedures: list[str] = []

    def bundle(self, steps: list[Step]) -> list[Step]:
        result, rest = [], list(steps)
        while rest:
            parts: list[str] = []
            limit = self.dice.randint(1, STATEMENTS_MAX) if self.dice.random() < self.share else 0
            while rest and len(parts) < limit and self.may_follow(parts, rest[0]):
                parts.append(rest.pop(0).sql)
            result.append(self.join(parts) if parts else rest.pop(0))
            if self.with_control and rest and self.dice.random() < 0.1:
                rest.insert(0, Step(FAILING_DDL))
        return result

    def may_follow(self, parts: list[str], step: Step) -> bool:
        # FOUND_ROWS() is undefined if an error has skipped its query.
        is_query_at_risk = bool(parts) and "SQL_CALC_FOUND_ROWS" in step.sql
        return step.channel is Channel.TEXT and (self.with_control or not CONTROL.match(step.sql)) and not is_query_at_risk

    def join(self, parts: list[str]) -> Step:
        if self.dice.random() < 0.2:
            parts = [*parts, FAILURE]
        if len(parts) > 1 and self.dice.random() < 0.4:
            return Step.joining(parts)
        # Within a compound statement, BEGIN opens a block.
        parts = ["START TRANSACTION" if sql == "BEGIN" else sql for sql in parts]
        step = Step.joining(parts, self.dice.choice([BLOCK, CONDITION] if any(map(UNHANDLED.search, parts)) else [BLOCK, CONDITION, HANDLER]))
        if not self.with_procedures or XID in step.sql or self.dice.random() < 0.5:
            return step
        name = f"bundle{self.dice.randrange(10 ** 6)}"
        self.procedures.append(f"CREATE PROCEDURE {name}() {step.sql.replace('BEGIN NOT ATOMIC', 'BEGIN')}")
        return replace(step, sql=f"CALL {name}()")
