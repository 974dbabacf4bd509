"""The chart's scenarios. Start them with ./run, which provides the private namespaces."""

import http.server
import json
import os
import ssl
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from control_plane import HOST, NAMESPACE, ControlPlane, Failed, run, wait
from pods import Pods
from release import CHART, DOMAIN, HERE, Load, Release
from worker import ZONE, start_node

RECORDS = "".join(f"{n}\n" for n in range(100))


def step(text: str) -> None:
    print(time.strftime("%T"), text)


@contextmanager
def refused(reason: str) -> Iterator[None]:
    try:
        yield
    except Failed as error:
        assert reason in str(error), error
    else:
        raise AssertionError(f"not refused: {reason}")


def issue_certificate(r: Release) -> str:
    return r.issue_certificate("certificate", [f"*.{r.name}-nodes.{DOMAIN}", f"{r.name}.{DOMAIN}"])


def lifecycle(r: Release) -> None:
    step("install with TLS and SCRAM")
    issue_certificate(r)
    r.helm("install", "-f", HERE / "secure.yaml", "--wait")
    r.await_healthy()
    cluster_id, passwords = r.info()["clusterId"], [r.password("node-login"), r.password("user-shop")]
    run(*r.client("admin", "topic create orders -p 10"))
    with refused("AUTHORIZATION_FAILED"):
        run(*r.client("shop", "topic delete orders"))
    load = Load(r)
    step("roll")
    roll(r)
    r.await_healthy()
    stall = load.longest_stall()
    print(f"   the longest stall of a partition was {stall:.1f} s")
    assert stall < 20, "writes waited for DNS caches, which last 30 s"
    for change in (renew_certificate, grow, lose_first_volume, shrink):
        step(change.__name__)
        change(r)
        r.await_healthy()
    load.stop()
    load.verify()

    step("uninstall, and install over the kept volumes")
    run("helm", "uninstall", r.name)
    wait("stopped pods", lambda: not r.pod_uids())
    r.helm("install", "-f", HERE / "secure.yaml", "--wait")
    r.await_healthy()
    load.verify()
    assert (cluster_id, passwords) == (r.info()["clusterId"], [r.password("node-login"), r.password("user-shop")])
    public = json.dumps([r.api("configmaps"), r.api("pods")]) + "".join(f.read_text() for f in r.plane.work.glob("logs/pod-*"))
    assert not any(password in public for password in passwords)


def roll(r: Release) -> None:
    before = r.pod_uids()
    r.pods.ready_counts.clear()
    r.upgrade(r"settings.num\.partitions=4")
    r.await_ready()
    assert not before & r.pod_uids() and min(r.pods.ready_counts) == 2
    assert "num.partitions=4" in r.admin("config describe --broker 0 --all")


def renew_certificate(r: Release) -> None:
    renewed = issue_certificate(r)
    wait("the new certificate", lambda: all(ssl.get_server_certificate((f"{r.name}-{n}.{r.name}-nodes.{DOMAIN}", 9092)) == renewed for n in range(3)))


def grow(r: Release) -> None:
    before = r.pod_uids()
    r.upgrade("replicas=5")
    r.await_healthy()
    assert before < r.pod_uids() and sorted(r.voters()) == [0, 1, 2]
    r.admin("cluster rebalance")
    wait("even replicas", lambda: [b["replicas"] for b in r.info()["brokers"]] == [6] * 5)


def lose_first_volume(r: Release) -> None:
    before = r.voters()
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{r.name}-1"}}
    r.api(f"pods/{r.name}-1/eviction?dryRun=All", "POST", eviction)
    r.kill(0, lose_volumes=True)
    with refused("disruption budget"):
        r.api(f"pods/{r.name}-1/eviction?dryRun=All", "POST", eviction)
    r.await_healthy()
    after = r.voters()
    assert after.pop(0) != before.pop(0) and after == before


def shrink(r: Release) -> None:
    before = r.pod_uids()
    for values, reason in {
        "replicas=3": "broker 3 has replicas",
        "controllers.separate=true": "node 0 is a voter",
        "tls.enabled=false,tls.existingSecret=": "from SASL_SSL to SASL_PLAINTEXT",
        r"settings.log\.retention\.hours=7d": "log.retention.hours",
    }.items():
        with refused("check-upgrade"):
            r.upgrade(values)
        r.await_log("check-upgrade", reason)
    with refused("check-upgrade"):
        run("helm", "rollback", r.name, 1)
    r.await_log("check-upgrade", "broker 3 has replicas")
    history = json.loads(run("helm", "history", r.name, "--output", "json"))
    run("helm", "rollback", r.name, next(h["revision"] for h in history if h["status"] == "deployed"))
    r.upgrade("replicas=5")
    assert r.pod_uids() == before
    r.admin("cluster decommission --id 3,4")
    run("helm", "rollback", r.name, 1)
    r.await_ready()
    for broker in (3, 4):
        r.admin(f"cluster unregister --id {broker}")


def lost_volumes(r: Release) -> None:
    step("apply the default values with helm template")
    r.apply()
    r.await_healthy()
    cluster_id = r.info()["clusterId"]
    assert sorted(r.voters()) == [0, 1, 2] and "min.insync.replicas=2" in r.admin("config describe --broker-defaults")
    r.admin("produce orders", RECORDS)
    for loss in (replace_volumes, lose_identity, lose_majority):
        step(loss.__name__)
        loss(r)
        r.await_healthy()
        assert r.info()["clusterId"] == cluster_id and r.admin("consume orders -o start -e") == RECORDS

    step("lose all volumes")
    r.kill(0, 1, 2, lose_volumes=True)
    r.apply()
    for pod in range(3):
        r.await_log(pod, "#lost-volumes")
    assert_no_cluster(r, 0, 1, 2)
    step("create a new cluster on purpose")
    r.api(f"configmaps/{r.name}-identity", "DELETE")
    r.await_healthy()
    assert r.info()["clusterId"] != cluster_id


def assert_no_cluster(r: Release, *pods: int) -> None:
    """Checks that the pods have no metadata after the time of several elections."""
    time.sleep(10)
    for n in pods:
        assert not r.pod(n).ready and not any(f.stat().st_size for f in r.volume(n).glob("__cluster_metadata-0/*.log"))


def replace_volumes(r: Release) -> None:
    """Replaces each volume in turn, as the manual describes."""
    before = r.voters()
    for n in range(3):
        wait("a safe stop", partial(r.admin, f"cluster safe-to-stop --id {n}"))
        run("kubectl", "delete", f"pvc/data-{r.name}-{n}", f"pod/{r.name}-{n}")
        wait("a ready pod", partial(run, "kubectl", "wait", "--for=condition=Ready", f"pod/{r.name}-{n}"))
    after = r.voters()
    assert sorted(after) == [0, 1, 2] and not set(before.values()) & set(after.values())


def lose_identity(r: Release) -> None:
    """Loses the first pod's volume together with the recorded cluster ID."""
    r.api(f"configmaps/{r.name}-identity", "DELETE")
    r.kill(0, lose_volumes=True)
    r.await_log(0, "have not reported an empty volume")
    r.kill(1)


def lose_majority(r: Release) -> None:
    """Loses two volumes while the third pod is cut off, and recovers the quorum as the manual describes."""
    survivor = r.pod(2)
    survivor.partition(True)
    r.kill(0, 1, lose_volumes=True)
    for pod in (0, 1):
        r.await_log(pod, "no controller of cluster")
    survivor.partition(False)
    for pod in (0, 1):
        r.await_log(pod, "Formatted")
    assert_no_cluster(r, 0, 1)

    r.apply("--set", "maintenance=true")
    r.delete_pods()
    for pod in range(3):
        r.await_log(pod, "held for maintenance")
    config = f"--config /etc/seedlog/{r.name}-2.properties"
    r.exec(2, "prepare", f"quorum recover export {config} --output /run/seedlog/export")
    r.exec(2, "prepare", "quorum recover plan --lost 0,1 --output /run/seedlog/plan /run/seedlog/export")
    r.exec(2, "prepare", f"quorum recover apply {config} --plan /run/seedlog/plan")
    r.apply()
    r.delete_pods()


def later_changes(r: Release) -> None:
    step("repair an installation that has an invalid setting")
    r.helm("install", "--set", r"replicas=1,settings.num\.partitions=many")
    r.await_log(0, "num.partitions")
    r.upgrade(r"settings.num\.partitions=1")
    r.await_healthy()
    r.pods.crashes.clear()
    r.admin("produce orders", RECORDS)

    step("grow from one voter to three")
    r.upgrade("replicas=3")
    r.await_healthy()
    assert sorted(r.voters()) == [0, 1, 2]

    step("enable TLS and SCRAM")
    issue_certificate(r)
    r.helm("upgrade", "--reuse-values", "-f", HERE / "secure.yaml", "--no-hooks")
    r.delete_pods()
    r.helm("upgrade", "--reuse-values")
    r.await_healthy()
    consume = r.client("shop", "consume orders -o start -e")
    assert run(*consume) == RECORDS

    step("remove a user")
    r.helm("upgrade", "--reuse-values", "--set-json", 'auth.users=[{"name":"admin","superUser":true}]')
    with refused("SASL_AUTHENTICATION_FAILED"):
        run(*consume)
    assert "shop" not in r.admin("acl list")


def start_bucket() -> list[str]:
    """Starts a server that denies all requests, and returns the growing list of their paths and signatures."""
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_error(403)

        do_PUT = do_GET

        def log_message(self, format: str, *args: object) -> None:
            requests.append(f"{self.path} {self.headers['Authorization']}")

    threading.Thread(target=http.server.ThreadingHTTPServer((HOST, 8333), Handler).serve_forever, daemon=True).start()
    return requests


def define_resource(r: Release, group: str, kind: str) -> str:
    """Defines a custom resource that accepts any fields, and returns the path of the release's object."""
    plural, schema = kind.lower() + "s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
    r.api("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "POST", {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})
    return f"/apis/{group}/v1/namespaces/{NAMESPACE}/{plural}/{r.name}"


def options(r: Release) -> None:
    certificate = define_resource(r, "cert-manager.io", "Certificate")
    rules = define_resource(r, "monitoring.coreos.com", "PrometheusRule")
    monitor = define_resource(r, "monitoring.coreos.com", "PodMonitor")
    step("install one node with a NodePort, as the mirror source")
    source = Release(r.plane, r.pods, r.binary, "seedlog-source")
    issue_certificate(source)
    source.helm("install", "-f", HERE / "secure.yaml", "--wait", "--set", "replicas=1,external.enabled=true,external.type=NodePort,external.host=a.test")
    assert "EXTERNAL://a.test:30092" in source.admin("config describe --broker 0 --all")
    source.admin("produce orders", RECORDS)

    step("apply separate controllers and the other options")
    requests = start_bucket()
    r.put_secret("source-login", {"jaas": source.jaas("admin")})
    r.put_secret("s3", {"AWS_ACCESS_KEY_ID": "testkey", "AWS_SECRET_ACCESS_KEY": "testsecret"})
    r.put_secret("tokens", {"key": "test"})
    r.put_secret(f"{r.name}-user-admin", {"password": "chosen $(POD)"})
    r.apply("-f", HERE / "options.yaml", "--set", "monitoring.manualURL=https://wiki.test/seedlog/")
    spec = r.api(certificate)["spec"]
    r.issue_certificate(spec["secretName"], spec["dnsNames"])
    r.await_ready()
    wait("the user", lambda: run(*r.client("admin", "mirror create orders --source old")))
    step("lose the first controller's volume")
    r.kill("controller-0", lose_volumes=True)
    r.await_ready()
    assert sorted(r.voters()) == [1000, 1001, 1002]
    with open("/etc/hosts", "a") as hosts:  # in place of load balancers
        for n in range(2):
            print(r.api(f"services/{r.name}-external-{n}")["spec"]["clusterIP"], f"kafka-{n}.outside.test", file=hosts)
    outside = "-b kafka-0.outside.test:9095"
    wait("the mirror", lambda: run(*r.client("admin", f"consume orders -o start -e {outside}")) == RECORDS)
    brokers = json.loads(run(*r.client("admin", f"cluster info --format json {outside}")))["brokers"]
    assert sorted((b["address"], b["rack"]) for b in brokers) == [(f"kafka-{n}.outside.test:9095", ZONE) for n in range(2)]
    assert "log.retention.bytes=10000000000" in r.admin("config describe --broker 0 --all")
    assert any(q.startswith(f"/logs/{NAMESPACE}/{r.name}/") and "=testkey/" in q and "/test-1/" in q for q in requests), requests
    alerts = (CHART / "../../monitoring/rules.yaml").read_text().count("- alert:")
    assert json.dumps(r.api(rules)["spec"]).count('"https://wiki.test/seedlog/runbooks.md#') == alerts
    selector = ",".join(f"{name}={value}" for name, value in r.api(monitor)["spec"]["selector"]["matchLabels"].items())
    assert len(r.api(f"pods?labelSelector={selector}")["items"]) == 5


def registry(r: Release) -> None:
    step("install with a registry and declared topics")
    host = f"{r.name}-registry.{DOMAIN}"
    r.issue_certificate("certificate", [f"*.{r.name}-nodes.{DOMAIN}", f"{r.name}.{DOMAIN}", host])
    r.helm("install", "-f", HERE / "registry.yaml", "--wait")
    assert "orders" in r.admin("topic list").split()
    file, properties = r.plane.work / "order.avsc", r.plane.work / "registry.properties"
    file.write_text('"string"')

    def schema(user: str, password: str, *args: object) -> str:
        properties.write_text(f"basic.auth.user.info={user}:{password}\nschema.registry.ssl.truststore.location={r.plane.ca.certificate}\n")
        return run(r.binary, "schema", *args, "--schema-registry", f"https://{host}:8081", "--command-config", properties)

    wait("a registration", lambda: schema("admin", r.password("user-admin"), "register", "orders-value", file))
    for _ in range(6):  # the Service chooses one of two pods each time
        assert schema("shop", r.password("user-shop"), "get", "--id", 1).strip() == '"string"'
    with refused("needs Write"):
        schema("shop", r.password("user-shop"), "register", "other", file)
    with refused("refuses the credentials"):
        schema("shop", "wrong", "list")


def bad_values(r: Release) -> None:
    step("refuse bad values")
    for values, reason in {
        "replicaCount=5": "schema",
        "replicas=0": "schema",
        "controllers.replicas=2": "schema",
        "auth.enabled=true,auth.users[0].name=seedlog-node": "schema",
        "auth.users[0].name=shop": "auth.enabled is false",
        "tls.enabled=true": "needs either",
        "tls.existingSecret=certificate": "tls.enabled is false",
        "external.enabled=true": "full access",
        "external.enabled=true,auth.enabled=true,external.host=a.test": "its own address",
        "bucket.backup=true": "needs bucket.name",
        "bucket.region=test-1": "needs bucket.name",
        "auth.enabled=true,auth.users[0].name=a,auth.users[0].acls[0].resource=cluster,"
        "auth.users[0].acls[0].operations={all},auth.users[0].acls[0].host=a.test": "does not match pattern",
        r"settings.log\.retention\.ms=9223372036854775807": "would round",
        r"settings.controller\.quorum\.voters=0@a.test:9093": "the chart controls",
        r"mirrorSources.old.bootstrapServers=a.test:9092,mirrorSources.old.settings.sasl\.jaas\.config=x": "stored in a ConfigMap",
    }.items():
        with refused(reason):
            r.helm("template", "--set", values)


def setting_warnings(log: Path) -> list[str]:
    """Returns a pod's complaints about its settings. One setting of options.yaml goes to all nodes, and a controller rightly says that it ignores it."""
    warnings = [line for line in log.read_text().splitlines() if any(text in line for text in ("unknown setting", "has no effect", "listener-warning"))]
    return [line for line in warnings if not ("-controller-" in log.name and '"auto.create.topics.enable"' in line)]


def main() -> None:
    if os.getppid() != 1 or not HOST:
        sys.exit("This program changes mounts and network devices. Start it with ./run.")
    work, binary = map(Path, sys.argv[1:3])
    scenarios = {f.__name__: f for f in (bad_values, lifecycle, lost_volumes, later_changes, options, registry)}
    (work / "logs").mkdir()
    plane = ControlPlane(work)
    start_node(plane, binary)
    pods = Pods(plane)
    for name in sys.argv[3:] or scenarios:
        scenarios[name](Release(plane, pods, binary, "seedlog-" + name.replace("_", "-")))
        assert not pods.crashes, pods.crashes
        for log in work.glob("logs/pod-*"):
            assert not setting_warnings(log), (log, setting_warnings(log))
        run("kubectl", "delete", "statefulsets,deployments,jobs", "--all")
        wait("stopped pods", lambda: not pods.by_name)
    step("passed")


if __name__ == "__main__":
    main()
