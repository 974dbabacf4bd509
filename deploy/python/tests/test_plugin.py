"""Tests of what pytest reports."""

import pytest

pytest_plugins = ["pytester"]


def test_failures_are_reported_once_and_explained(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest, seedlog

        @pytest.fixture(scope="module")
        def shared():
            with seedlog.Cluster() as cluster:
                yield cluster

        def test_expectation(seedlog_cluster):
            seedlog_cluster.expect_exactly_once("orders", "invoices")

        def test_own(seedlog_cluster):
            seedlog_cluster.kill(1)
            assert False

        def test_shared(shared):
            shared.pause(1)
            shared.resume(1)
            assert False

        def test_skipped(seedlog_cluster):
            seedlog_cluster.expect_exactly_once("orders", "invoices")
            pytest.skip()
    """)
    result = pytester.runpytest("--strict-markers")
    result.assert_outcomes(failed=3, skipped=1)
    result.stdout.fnmatch_lines(["*unverifiable-expectation*", "*- seedlog -*", "*kill node=1*", "*pause node=1*"])


def test_the_closest_marker_wins(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest
        pytestmark = pytest.mark.seedlog(nodes=3, schema_registry=True)

        @pytest.mark.seedlog(nodes=1)
        def test_options(seedlog_cluster):
            assert "," not in seedlog_cluster.bootstrap_servers and seedlog_cluster.schema_registry_url
    """)
    pytester.runpytest("--strict-markers").assert_outcomes(passed=1)


def test_no_expectation_goes_unchecked(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest, seedlog

        def test_never_stopped():
            seedlog.Cluster().expect_exactly_once("orders", "invoices")

        def test_skipped_subtest(seedlog_cluster, subtests):
            seedlog_cluster.expect_exactly_once("orders", "invoices")
            with subtests.test():
                pytest.skip()
    """)
    outcomes = pytester.runpytest().parseoutcomes()
    assert (outcomes["failed"], outcomes["errors"]) == (1, 1)


def test_a_failed_teardown_shows_the_faults_and_an_interrupt_has_no_verdict(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.fixture
        def ledger(seedlog_cluster):
            yield
            assert False

        def test_teardown(seedlog_cluster, ledger):
            seedlog_cluster.kill(1)

        def test_interrupted(seedlog_cluster):
            seedlog_cluster.expect_exactly_once("orders", "invoices")
            raise KeyboardInterrupt
    """)
    result = pytester.runpytest_subprocess()
    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.stdout.fnmatch_lines(["*kill node=1*"])
