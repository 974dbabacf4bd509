"""Tests of the client matrix's judge. The matrix runs them first."""

import unittest

from judge import Promises, Round, Stored, judge, worse

PLAIN, AT_LEAST_ONCE, UNORDERED = Promises(), Promises(idempotent=False), Promises(orders_sends=False)


def acked(*sends: list[int], transaction: str | None = None) -> Round:
    return Round(list(sends), transaction, {value: (0, -1) for send in sends for value in send})


def failed(*values: int) -> Round:
    return Round([list(values)], errors=["timeout"])


class JudgeTest(unittest.TestCase):
    def test_faults(self) -> None:
        cases: list[tuple[list[Round], list[int], Promises, list[str]]] = [
            ([acked([1, 2], [3])], [1, 2, 3], PLAIN, []),
            ([acked([1, 2])], [1], PLAIN, ["lost"]),
            ([acked([1, 2])], [1], AT_LEAST_ONCE, ["lost"]),
            ([acked([1, 2])], [1, 2, 1, 2], PLAIN, ["duplicated"]),
            ([acked([1, 2])], [1, 2, 1, 2], AT_LEAST_ONCE, []),
            ([acked([1])], [1, 7], PLAIN, ["never sent"]),
            ([acked([1], [2])], [2, 1], PLAIN, ["reordered"]),
            ([acked([1], [2])], [2, 1], UNORDERED, []),
            ([acked([1, 2], [3])], [2, 3, 1], UNORDERED, ["reordered"]),
            ([acked([1]), acked([2])], [2, 1], UNORDERED, ["reordered"]),
            ([Round([[1]], acked={1: (0, 0)})], [1], PLAIN, []),
            ([Round([[1]], acked={1: (0, 5)})], [1], PLAIN, ["wrong offset"]),
            ([Round([[1]], acked={1: (2, 0)})], [1], PLAIN, ["wrong offset"]),
            ([failed(1), acked([2])], [2], PLAIN, ["errors"]),
            ([failed(1), acked([2])], [2, 1], PLAIN, ["errors"]),
            ([failed(1), acked([2])], [1, 1, 2], PLAIN, ["errors", "duplicated"]),
            ([Round([[1]], errors=["dial tcp: connection refused"]), acked([2])], [2], PLAIN, ["node down"]),
            ([acked([1]), Round([[2]], errors=["dial tcp: connection refused"])], [1], PLAIN, ["stopped"]),
            ([acked([1]), failed(2)], [1], PLAIN, ["stopped"]),
            ([failed(1), acked([2]), failed(3)], [2], PLAIN, ["stopped"]),
            ([Round([[1]])], [1], PLAIN, ["stopped"]),
            ([acked([1, 2], transaction="committed")], [2], PLAIN, ["lost"]),
            ([acked([1, 2], transaction="aborted")], [], PLAIN, []),
            ([acked([1, 2], transaction="aborted")], [2], PLAIN, ["aborted but visible"]),
            ([acked([1, 2], transaction="unknown")], [], PLAIN, []),
            ([acked([1, 2], transaction="unknown")], [1, 2], PLAIN, []),
            ([acked([1, 2], transaction="unknown")], [1], PLAIN, ["partly committed"]),
        ]
        for rounds, log, promises, kinds in cases:
            with self.subTest(rounds=rounds, log=log, promises=promises):
                self.assertEqual(list(judge(rounds, [Stored(0, *record) for record in enumerate(log)], promises)), kinds)

    def test_a_closed_connection_is_a_fault_unless_the_node_stops(self) -> None:
        rounds, stored = [Round([[1]], errors=["Closed connection"]), acked([2])], [Stored(0, 0, 2)]
        self.assertEqual(list(judge(rounds, stored, PLAIN)), ["errors"])
        self.assertEqual(list(judge(rounds, stored, PLAIN, node_stops=True)), ["node down"])

    def test_partitions_have_no_common_order(self) -> None:
        self.assertEqual(judge([acked([1]), acked([2])], [Stored(0, 0, 2), Stored(1, 0, 1)], PLAIN), {})

    def test_worse(self) -> None:
        for seedlog, kafka, expected in [
            ([], [], False),
            ([], ["lost"], False),
            (["errors"], [], True),
            (["errors"], ["errors"], False),
            (["stopped"], ["errors"], True),
            (["lost"], ["errors", "stopped"], True),
            (["errors", "lost"], ["duplicated"], False),
        ]:
            with self.subTest(seedlog=seedlog, kafka=kafka):
                self.assertEqual(worse(dict.fromkeys(seedlog, ""), dict.fromkeys(kafka, "")), expected)


if __name__ == "__main__":
    unittest.main()
