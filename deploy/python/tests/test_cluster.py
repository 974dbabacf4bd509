"""Tests of the installed package. .ci/packages runs them."""

import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from seedlog import Cluster, Moment, SeedlogError


def send(cluster: Cluster, topic: str, value: str = "a book") -> str | None:
    """Writes a record, and returns the name of its error."""
    errors: list[str | None] = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "client.id": "shop"})
    producer.produce(topic, value, "order 1", on_delivery=lambda error, _: errors.append(error and error.name()))
    producer.flush(120)
    return errors[0]


def test_options_reach_the_cluster_and_the_command_works(tmp_path: Path) -> None:
    file = tmp_path / "topics, declared.yaml"
    file.write_text("topics: [{name: orders}]")
    settings = {"num.partitions": 4, "auto.create.topics.enable": False}
    with Cluster(apply=file, settings=settings, schema_registry=True, memory_mb=512) as cluster:
        assert cluster.leader("orders", 3) == 1
        with urllib.request.urlopen(f"{cluster.schema_registry_url}/subjects") as response:
            assert json.load(response) == []
        assert b"orders" in subprocess.check_output(["seedlog", "topic", "list", "-b", cluster.bootstrap_servers])
    with pytest.raises(SeedlogError, match="was stopped"):
        cluster.heal()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", int(cluster.bootstrap_servers.split(":")[1])))


@pytest.mark.seedlog(nodes=3)
def test_roles_move(seedlog_cluster: Cluster) -> None:
    cluster = seedlog_cluster
    cluster.create_topic("orders", partitions=2, replicas=3, settings={"retention.ms": 86_400_000})
    for node in (2, 3):
        cluster.move_leader("orders", 1, node)
        cluster.move_group_coordinator("g", node)
        cluster.move_transaction_coordinator("t", node)
        assert {cluster.leader("orders", 1), cluster.group_coordinator("g"), cluster.transaction_coordinator("t")} == {
            node
        }


def test_calls_for_a_missing_node_are_refused(seedlog_cluster: Cluster) -> None:
    for call in ("kill", "power_off", "stop_node", "start_node", "restart_node", "pause", "resume", "isolate"):
        with pytest.raises(SeedlogError, match=call.removesuffix("_node") + ".*no node 4"):
            getattr(seedlog_cluster, call)(4)


def test_rules_apply_until_they_are_removed(seedlog_cluster: Cluster) -> None:
    cluster = seedlog_cluster
    cluster.create_topic("orders")
    failing = cluster.fail_responses("Produce", "INVALID_RECORD", topic="orders", client_id="shop")
    assert send(cluster, "orders") == "INVALID_RECORD"
    failing.remove()
    slow = cluster.delay_responses("Produce", 0.01)
    assert send(cluster, "orders") is None
    assert slow.hits() == 1
    cluster.start_chaos(7, faults=["throttling"], interval=3600)
    assert cluster.stop_chaos() <= 1


def test_a_trap_holds_a_send_until_it_is_cut(seedlog_cluster: Cluster) -> None:
    seedlog_cluster.create_topic("orders")
    trap = seedlog_cluster.hold_at("stored", topic="orders", client_id="shop")
    with ThreadPoolExecutor() as pool:
        pool.submit(send, seedlog_cluster, "orders")
        assert trap.wait() == Moment("stored", "shop", "orders", 0, 0, 1)
        trap.cut()
    assert [(f.kind, f.client_id) for f in seedlog_cluster.report().findings] == [("duplicate-records", "shop")]


def test_a_rule_refuses_a_send_and_an_expectation_matches_by_a_field(seedlog_cluster: Cluster) -> None:
    cluster = seedlog_cluster
    cluster.create_topic("orders")
    cluster.create_topic("rejected")
    cluster.abort_transactions()
    cluster.refuse_sends(count=1)
    assert send(cluster, "orders") == "TOPIC_AUTHORIZATION_FAILED"
    send(cluster, "orders", '{"id":1}')
    send(cluster, "rejected", '{"id":2}')
    cluster.expect_at_least_once("orders", "invoices", "rejected", match="json=id", ordered=True)
    assert "missing-keys" in cluster.report().text


def test_reset_and_stop_check_expectations() -> None:
    cluster = Cluster()
    cluster.create_topic("orders")
    cluster.create_topic("invoices")
    send(cluster, "orders")
    for end in (cluster.reset, cluster.stop):
        cluster.expect_at_least_once("orders", "invoices")
        with pytest.raises(AssertionError, match="missing-keys"):
            end()


def test_a_failure_keeps_its_error_and_shows_the_faults(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(KeyError), Cluster() as cluster:
        cluster.kill(1)
        raise KeyError
    assert "kill node=1" in capsys.readouterr().err


def test_a_failed_start_says_why(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with pytest.raises(SeedlogError, match="num.partitions"):
        Cluster(settings={"num.partitions": "many"})
    monkeypatch.setenv("SEEDLOG_BINARY", str(tmp_path / "absent"))
    with pytest.raises(SeedlogError, match="cannot run .*absent"):
        Cluster()


@pytest.mark.skipif(sys.platform == "win32", reason="needs signals")
@pytest.mark.parametrize(("name", "message"), [("SIGKILL", "ended unexpectedly"), ("SIGSTOP", "did not finish")])
def test_a_dead_or_hung_process_fails_the_test(name: str, message: str) -> None:
    with pytest.raises(SeedlogError, match=message), Cluster() as cluster:
        os.kill(cluster.pid, getattr(signal, name))
        if name == "SIGSTOP":
            os.waitpid(cluster.pid, os.WUNTRACED)
            cluster._process._timeout = 0.1  # as an option, it would limit the start too


@pytest.mark.skipif(sys.platform == "win32", reason="needs signals")
def test_ctrl_c_does_not_wait_for_a_trap(request: pytest.FixtureRequest) -> None:
    usual = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores the signal
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, usual))
    began = time.monotonic()
    with pytest.raises(KeyboardInterrupt), Cluster() as cluster:
        trap = cluster.hold_at("stored")
        threading.Timer(0.1, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
        trap.wait(120)
    assert time.monotonic() - began < 120


@pytest.mark.skipif(sys.platform == "win32", reason="needs signals")
def test_an_interrupted_wait_is_cancelled(seedlog_cluster: Cluster, request: pytest.FixtureRequest) -> None:
    usual = signal.signal(signal.SIGUSR1, lambda *_: pytest.fail("timeout"))  # as pytest-timeout does
    request.addfinalizer(lambda: signal.signal(signal.SIGUSR1, usual))
    with pytest.raises(pytest.fail.Exception):
        threading.Timer(0.2, signal.pthread_kill, [threading.get_ident(), signal.SIGUSR1]).start()
        seedlog_cluster.consume("invoices", 1, timeout=600)
    assert seedlog_cluster.produce("orders", "a book").offset == 0


def test_only_stop_cancels_the_wait_of_another_thread() -> None:
    with ThreadPoolExecutor() as pool, Cluster() as cluster:
        wait = pool.submit(cluster.wait_until_assigned, "billing", timeout=1)
        while not wait.done():
            cluster.reset()
        assert "after 1s" in str(wait.exception())

        wait = pool.submit(cluster.wait_until_assigned, "billing")
        while not cluster._process._lock.locked():
            time.sleep(0.01)
    assert "cancelled" in str(wait.exception())


def test_an_argument_of_a_wrong_type_never_becomes_other_data(seedlog_cluster: Any) -> None:
    start: Any = Cluster
    seedlog_cluster.create_topic("orders")
    for call in (
        lambda: start(tls="false"),
        lambda: start(acls=False),
        lambda: start(users={"shop": b"secret"}),
        lambda: start(super_users=b"admin"),
        lambda: start(settings={"broker.rack": None}),
        lambda: seedlog_cluster.produce_all("orders", {"order 1": "a book"}),
        lambda: seedlog_cluster.produce("orders", "a book", headers=("id", "42")),
        lambda: seedlog_cluster.produce("orders", "a book", headers=[{"name": "id", "value": "42"}]),
        lambda: seedlog_cluster.consume("orders", timeout=True),
        lambda: seedlog_cluster.stop_node(None),
        lambda: seedlog_cluster.leader("orders", None),
        lambda: seedlog_cluster.move_leader("orders", None, 1),
    ):
        pytest.raises(TypeError, call)
    assert seedlog_cluster.consume("orders") == []
