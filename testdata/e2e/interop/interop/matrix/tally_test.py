"""Tests of the rolling restart's counts. The case runs them first."""

import unittest

from matrix.application import VALUES, Attempt, Group, Producer
from matrix.judge import Stored
from matrix.tally import (
    STOPPED_BY_MOVE,
    Fault,
    Tally,
    tally_group,
    tally_producers,
    worse_counts,
)

SINCE = 10  # the time at which the roll begins
MOVED = '"KafkaJSProtocolError: This is not the correct coordinator for this group"'


def sent(value: int, began: float = 20, ended: float = 21) -> Attempt:
    return Attempt([[value]], acked={value: (-1, -1)}, began=began, ended=ended)


def failed(value: int, ended: float = 21, error: str = "timeout") -> Attempt:
    return Attempt([[value]], errors=[error], began=ended - 1, ended=ended)


def unanswered(value: int) -> Attempt:
    return Attempt([[value]], began=20)


def producer(*attempts: Attempt, first_value: int = 0) -> Producer:
    return Producer("p", "t", False, 1, first_value, list(attempts))


def log(*values: int) -> list[Stored]:
    return [Stored(0, offset, value) for offset, value in enumerate(values)]


def counts(tally: Tally) -> dict[str, int]:
    return {kind: len(faults) for kind, faults in tally.faults.items()}


def having(**numbers: int) -> Tally:
    return Tally(faults={kind: [Fault(0, "")] * number for kind, number in numbers.items()})


class TallyTest(unittest.TestCase):
    def test_producers(self) -> None:
        cases: list[tuple[list[Attempt], list[int], dict[str, int]]] = [
            ([sent(1), sent(2)], [1, 2], {}),
            ([sent(1), sent(2), sent(3)], [2], {"lost": 2}),
            ([sent(1), sent(2)], [1, 1, 2], {"duplicated": 1}),
            ([failed(1), failed(2), sent(3)], [2, 3], {"failed": 2}),
            ([failed(1, ended=SINCE - 1), sent(2)], [2], {}),
            ([failed(1), sent(2), failed(3), failed(4)], [2], {"failed": 1, "stopped": 1}),
            ([failed(1, error=f"commit: {MOVED}"), failed(2)], [], {STOPPED_BY_MOVE: 1}),
            ([failed(1, error=f"send: {MOVED}"), failed(2)], [], {"stopped": 1}),
            ([failed(1), failed(2, error=f"commit: {MOVED}")], [], {"stopped": 1}),
            ([sent(1), unanswered(2)], [1, 2], {"hung": 1}),
            ([failed(1), unanswered(2)], [], {"hung": 1}),
        ]
        for attempts, values, expected in cases:
            with self.subTest(attempts=attempts, values=values):
                self.assertEqual(counts(tally_producers([producer(*attempts)], log(*values), SINCE)), expected)

    def test_producers_share_a_topic(self) -> None:
        producers = [producer(sent(1)), producer(sent(VALUES), sent(VALUES + 1), first_value=VALUES)]
        self.assertEqual(counts(tally_producers(producers, log(VALUES, 1), SINCE)), {"lost": 1})

    def test_the_longest_wait_excludes_the_start(self) -> None:
        attempts = sent(1, 0, 9), sent(2, 20, 23), sent(3, 23, 24)
        self.assertEqual(tally_producers([producer(*attempts)], log(1, 2, 3), SINCE).longest_wait, 3)

    def test_group(self) -> None:
        reads = {1: [22.0, 23.0], 2: [25.0, 30.0, 31.0], 4: [3.0, 4.0]}
        group = Group(["m"], reads=reads, errors=[(SINCE - 1, "at the start"), (20, "in the roll")])
        tally = tally_group(group, [producer(sent(4, 1, 2), sent(1), sent(2), sent(3))], log(4, 1, 1, 2, 3), SINCE)
        self.assertEqual(counts(tally), {"read again": 2, "unread": 1, "errors": 1})
        self.assertEqual(tally.longest_wait, 4)

    def test_worse_counts(self) -> None:
        cases: list[tuple[Tally, Tally, list[str], list[str]]] = [
            (having(), having(lost=9, hung=1), [], []),
            (having(lost=1), having(lost=9), ["duplicated"], ["lost"]),
            (having(lost=9), having(lost=9), ["lost"], []),
            (having(duplicated=1), having(duplicated=1), [], ["duplicated"]),
            (having(duplicated=9), having(), ["duplicated"], ["duplicated"]),
            (having(hung=1), having(failed=50), [], ["hung"]),
            (having(hung=1), having(stopped=1), [], []),
            (having(**{STOPPED_BY_MOVE: 1}), having(), [], []),
            (having(**{STOPPED_BY_MOVE: 5}), having(), [], [STOPPED_BY_MOVE]),
            (having(stopped=1), having(**{STOPPED_BY_MOVE: 1}), [], ["stopped"]),
            (having(failed=4), having(), [], []),
            (having(failed=5), having(), [], ["failed"]),
            (having(failed=60), having(failed=50), [], []),
        ]
        for seedlog, kafka, allowed, expected in cases:
            with self.subTest(seedlog=counts(seedlog), kafka=counts(kafka)):
                self.assertEqual(worse_counts(seedlog, kafka, allowed), expected)


if __name__ == "__main__":
    unittest.main()
