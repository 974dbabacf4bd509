"""Tests which results make a run red."""

import unittest

from verdict import Result, Verdict, judge, parse_reasons, select

METHODS = ["k.LogTest#read", "k.LogTest#readAll", "k.RemoteLogTest#read"]
LIST = """
# A comment
[internals] The test reads Kafka's objects.
~ ^internals:
RemoteLogTest

[wording] A message differs.
~ ^wording:
RemoteLogTest#read
LogTest#readAll
"""


def judge_one(method: str, *problems: str) -> Verdict:
    return judge([method], {method: Result(method, list(problems))}, parse_reasons(LIST, METHODS))


class VerdictTest(unittest.TestCase):
    def assert_red(self, verdict: Verdict, text: str) -> None:
        self.assertEqual(verdict.counts, {"red": 1})
        self.assertIn(text, verdict.errors[0])

    def test_an_unlisted_method_passes(self) -> None:
        verdict = judge_one("k.LogTest#read")
        self.assertEqual((verdict.counts, verdict.errors), ({"pass": 1}, []))

    def test_a_listed_failure_counts_under_its_first_reason(self) -> None:
        verdict = judge_one("k.RemoteLogTest#read", "wording: a", "internals: b")
        self.assertEqual((verdict.counts, verdict.errors), ({"internals": 1}, []))

    def test_an_unlisted_failure_is_red(self) -> None:
        self.assert_red(judge_one("k.LogTest#read", "wording: a"), "not listed: wording: a")

    def test_a_listed_failure_does_not_excuse_another(self) -> None:
        self.assert_red(judge_one("k.LogTest#readAll", "wording: a", "internals: b"), "not listed: internals: b")

    def test_a_listed_method_that_passes_is_red(self) -> None:
        self.assert_red(judge_one("k.LogTest#readAll"), "passes, but is listed")

    def test_a_method_without_a_result_is_red_even_if_listed(self) -> None:
        for method in METHODS:
            self.assert_red(judge([method], {}, parse_reasons(LIST, METHODS)), "has no result")

    def test_names_match_whole_classes_and_methods(self) -> None:
        self.assertEqual(select("LogTest", METHODS), METHODS[:2])
        self.assertEqual(select("k.LogTest", METHODS), METHODS[:2])
        self.assertEqual(select("LogTest#read", METHODS), METHODS[:1])

    def test_a_wrong_list_is_refused(self) -> None:
        for text in ("LogTest", "[slow] It times out.", "[plugin] A plugin.\nLogTest#removed"):
            with self.subTest(text), self.assertRaises(ValueError):
                parse_reasons(text, METHODS)
