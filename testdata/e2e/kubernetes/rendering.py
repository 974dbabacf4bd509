"""Tests of the rendered chart. .ci/lint runs them. They need helm, PyYAML and the commit LAST_RELEASE, but no cluster."""

import base64
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import yaml

HERE = Path(__file__).resolve().parent
ROOT, CHART = HERE.parents[2], "deploy/helm/seedlog"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
BROKER_ONLY = re.compile(r"^(offsets\.topic|transaction\.state\.log|share\.coordinator\.state\.topic|remote\.storage\.backup)\..*\n", re.MULTILINE)


def render(file: str = "", values: str = "", root: Path = ROOT, flags: Sequence[str] = ()) -> list[Any]:
    command = ["helm", "template", "seedlog", str(root / CHART), *flags, "--set", values, *(["-f", str(HERE / file)] if file else [])]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(done.stderr)
    return [o for o in yaml.safe_load_all(done.stdout) if o]


def specs(objects: list[Any], *kinds: str) -> list[Any]:
    found = [o["spec"] for o in objects if o["kind"] in kinds]
    assert found, kinds
    return found


def pods(objects: list[Any], *kinds: str) -> list[Any]:
    return [spec["template"] for spec in specs(objects, *kinds)]


def variable(container: Any, name: str) -> Any:
    return json.loads(next(v["value"] for v in container["env"] if v["name"] == name))


def kept_apart(objects: list[Any]) -> list[bool]:
    """Says for each StatefulSet whether the scheduler must put its pods on different machines."""
    found = []
    for spec in specs(objects, "StatefulSet"):
        terms = spec["template"]["spec"].get("affinity", {}).get("podAntiAffinity", {}).get(REQUIRED, [])
        found.append({"topologyKey": "kubernetes.io/hostname", "labelSelector": spec["selector"]} in terms)
    return found


@contextmanager
def cluster_with(objects: list[Any]) -> Iterator[list[str]]:
    """Serves the ConfigMaps among the objects on loopback, and yields the flags with which `helm template` looks them up."""
    kinds: dict[str, set[str]] = {}  # by API version; Helm refuses a kind that the server lacks
    for o in render():
        kinds.setdefault(o["apiVersion"], set()).add(o["kind"])
    answers: dict[str, Any] = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api": {"versions": ["v1"]},
        "/apis": {"groups": [{"name": v.split("/")[0], "versions": [{"groupVersion": v, "version": "v1"}]} for v in kinds if v != "v1"]},
    }
    for version, names in kinds.items():
        resources = [{"name": kind.lower() + "s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in names]
        answers["/api/v1" if version == "v1" else "/apis/" + version] = {"groupVersion": version, "resources": resources}
    answers |= {"/api/v1/namespaces/default/configmaps/" + o["metadata"]["name"]: o for o in objects if o["kind"] == "ConfigMap"}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            answer = answers.get(self.path.split("?")[0])
            self.send_response(200 if answer else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(answer or {}).encode())

        def log_message(self, *_: Any) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server, tempfile.TemporaryDirectory() as folder:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        config = Path(folder, "config")
        clusters = [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}]
        config.write_text(json.dumps({"clusters": clusters, "contexts": [{"name": "c", "context": {"cluster": "c"}}], "current-context": "c"}))
        try:
            yield ["--dry-run=server", "--disable-openapi-validation", f"--kubeconfig={config}"]
        finally:
            server.shutdown()


class Rendering(unittest.TestCase):
    def test_all_objects_have_labels(self) -> None:
        objects = render("policies.yaml")
        templates = pods(objects, "StatefulSet", "Job")
        generated = [variable(p["spec"].get("initContainers", p["spec"]["containers"])[0], "CHART_METADATA") for p in templates]
        generated += [c["secretTemplate"] for c in specs(objects, "Certificate")]
        wanted = {"app.kubernetes.io/name": "seedlog", "app.kubernetes.io/instance": "seedlog", "team": "payments"}
        for metadata in [o["metadata"] for o in objects + templates] + generated:
            self.assertLessEqual(wanted.items(), metadata["labels"].items(), metadata)

    def test_hooks_take_their_own_values(self) -> None:
        for pod in pods(render("policies.yaml"), "Job"):
            self.assertEqual(pod["spec"]["containers"][0]["resources"]["limits"], {"cpu": "500m", "memory": "512Mi"})
            self.assertEqual(pod["metadata"]["annotations"], {"linkerd.io/inject": "disabled"})
            self.assertEqual({"sidecar.istio.io/inject", "tier", "seedlog/node"} & pod["metadata"]["labels"].keys(), {"sidecar.istio.io/inject"})
            self.assertLessEqual({"priorityClassName", "affinity"}, pod["spec"].keys())

    def test_the_hook_applies_a_file_with_and_without_logins(self) -> None:
        for file, logins in ("", False), ("secure.yaml", True):
            objects = render(file, "apply=topics: []")
            (hook,) = (p["spec"] for p in pods(objects, "Job") if p["spec"]["containers"][0]["name"] == "sync-users")
            args, volumes = hook["containers"][0]["args"], {v["name"]: v for v in hook["volumes"]}
            self.assertEqual(("--apply=/input/apply.yaml" in args, "--file=/input/users.json" in args), (True, logins))
            self.assertEqual(volumes["login"]["secret"]["optional"], not logins)
            (mounted,) = (o for o in objects if o["kind"] == "ConfigMap" and o["metadata"]["name"] == volumes["input"]["configMap"]["name"])
            self.assertEqual(base64.b64decode(mounted["binaryData"]["apply.yaml"]), b"topics: []")

    def test_an_undelete_has_a_port_and_a_folder(self) -> None:
        objects = render()
        container = pods(objects, "StatefulSet")[0]["spec"]["containers"][0]
        variables = {v["name"]: v.get("value") for v in container["env"]}
        between_pods = specs(objects, "NetworkPolicy")[0]["ingress"][0]
        self.assertIn({"port": int(variables["SEEDLOG_UNDELETE_LISTEN"].split(":")[1])}, between_pods["ports"])
        self.assertIn(variables["XDG_CACHE_HOME"], [m["mountPath"] for m in container["volumeMounts"] if not m.get("readOnly")])

    def test_openshift_assigns_the_ids(self) -> None:
        for pod in pods(render("policies.yaml"), "StatefulSet", "Job"):
            self.assertEqual(pod["spec"]["securityContext"].keys(), {"runAsNonRoot", "fsGroupChangePolicy", "seccompProfile"})

    def test_readiness_outlasts_dns_caches(self) -> None:
        manifests = list(yaml.safe_load_all((ROOT / "deploy/statefulset.yaml").read_text()))
        for spec in specs(manifests + render() + render("policies.yaml", "minReadySeconds=90"), "StatefulSet"):
            self.assertGreater(spec["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"], spec["minReadySeconds"])

    def test_the_hook_expects_the_storage_of_its_release(self) -> None:
        objects = render("policies.yaml", "storage.size=1Ti,storage.className=fast")
        installed = {o["metadata"]["name"]: o["metadata"]["annotations"]["seedlog/storage"] for o in objects if o["kind"] == "StatefulSet"}
        self.assertEqual(installed, {"seedlog": "1Ti of class fast", "seedlog-controller": "5Gi"})
        self.assertEqual(variable(pods(objects, "Job")[0]["spec"]["containers"][0], "CHART_STORAGE"), installed)

    def test_the_public_certificate_has_only_outside_names(self) -> None:
        objects = render("policies.yaml")
        public = next(c for c in specs(objects, "Certificate") if c["issuerRef"]["name"] == "public")
        self.assertEqual(public["dnsNames"], [f"kafka-{n}.outside.test" for n in range(3)])
        self.assertNotIn("commonName", public)
        self.assertIn(public["secretName"], json.dumps(pods(objects, "StatefulSet")[0]["spec"]["volumes"]))
        for certificate in specs(render("policies.yaml", "external.type=NodePort,external.host=192.0.2.7"), "Certificate"):
            self.assertEqual(certificate["ipAddresses"], ["192.0.2.7"])

    def test_a_new_cluster_is_on_different_machines(self) -> None:
        objects = render(values=f"controllers.separate=true,affinity.podAntiAffinity.{REQUIRED}[0].topologyKey=own")
        self.assertEqual(kept_apart(objects), [True, True])
        for pod in pods(objects, "StatefulSet"):
            self.assertEqual([t["topologyKey"] for t in pod["spec"]["affinity"]["podAntiAffinity"][REQUIRED]], ["own", "kubernetes.io/hostname"])
        checked = variable(pods(objects, "Job")[0]["spec"]["containers"][0], "CHART_ONE_PER_HOST")
        self.assertEqual(checked, [[f"seedlog-{kind}{n}" for n in range(3)] for kind in ("", "controller-")])
        self.assertIn([*checked[0], *checked[1]], [rule.get("resourceNames") for o in objects if o["kind"] == "Role" for rule in o["rules"]])
        self.assertEqual(kept_apart(render(values="hostSpread=ScheduleAnyway")), [False])

    def test_an_existing_cluster_keeps_its_spread(self) -> None:
        released = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "seedlog"}}  # 0.10.0 has no annotation
        identity = {**released, "metadata": {"name": "seedlog-identity"}, "data": {"cluster.id": "id"}}
        unformed = {**identity, "data": {"began-empty.seedlog-1": "true"}}
        for name, existing, flags, apart in (
            ("upgrade of a new cluster", [*render(), identity], ["--is-upgrade"], True),
            ("upgrade of one machine", [*render(values="hostSpread=ScheduleAnyway"), identity], ["--is-upgrade"], False),
            ("upgrade of 0.10.0", [released, identity], ["--is-upgrade"], False),
            ("installation on kept volumes", [identity], [], False),
            ("installation after a failed one", [unformed], [], True),
        ):
            with self.subTest(name), cluster_with(existing) as cluster:
                self.assertEqual(kept_apart(render(flags=[*cluster, *flags])), [apart])

    def test_logins_close_the_metrics_to_other_pods(self) -> None:
        def peers(values: str) -> Any:
            (rule,) = (r for r in specs(render(values=values), "NetworkPolicy")[0]["ingress"] if {"port": 9644} in r["ports"])
            return rule.get("from")

        own = {"podSelector": {"matchLabels": {"app.kubernetes.io/name": "seedlog", "app.kubernetes.io/instance": "seedlog"}}}
        names = {"key": "app.kubernetes.io/name", "operator": "In", "values": ["prometheus", "prometheus-agent"]}  # the operator's labels
        self.assertIsNone(peers(""))
        self.assertEqual(peers("auth.enabled=true"), [own])
        self.assertEqual(peers("auth.enabled=true,monitoring.podMonitor=true"), [own, {"namespaceSelector": {}, "podSelector": {"matchExpressions": [names]}}])
        self.assertEqual(peers("auth.enabled=true,networkPolicy.metricsFrom[0].ipBlock.cidr=10.0.0.0/8"), [{"ipBlock": {"cidr": "10.0.0.0/8"}}])

    def test_only_brokers_get_the_settings_of_brokers(self) -> None:
        files = {name: text for o in render("options.yaml") if o["kind"] == "ConfigMap" for name, text in o["data"].items()}
        self.assertEqual(len(BROKER_ONLY.findall(files["seedlog-0.properties"])), 6)
        self.assertEqual(BROKER_ONLY.findall(files["seedlog-controller-0.properties"]), [])

    def test_bad_values_are_refused(self) -> None:
        outside = "external.enabled=true,external.allowAnonymous=true,external.host=k{id}.test,external.tls."
        for values, reason in {
            "hooks.podLabels.seedlog/node=x": "schema",
            r"commonLabels.app\.kubernetes\.io/instance=other": "schema",
            "commonLabels.team=two words": "schema",
            "tls.enabled=true,tls.existingSecret=a,external.tls.existingSecret=b": "needs external.enabled and tls.enabled",
            outside + "existingSecret=b": "needs external.enabled and tls.enabled",
            outside + "existingSecret=b,external.tls.certManager.issuerRef.name=c,tls.enabled=true,tls.existingSecret=a": "not both",
            outside + "certManager.issuerRef.kind=Issuer": "needs issuerRef.name",
        }.items():
            with self.subTest(values), self.assertRaisesRegex(ValueError, reason):
                render(values=values)

    def test_upgrades_keep_immutable_fields_and_settings(self) -> None:
        def in_effect(o: Any) -> dict[str, str]:
            return {name: BROKER_ONLY.sub("", text) if "-controller-" in name else text for name, text in o.get("data", {}).items()}

        def kept(objects: list[Any]) -> list[Any]:
            fields = ("selector", "podSelector", "volumeClaimTemplates", "serviceName", "podManagementPolicy", "minReadySeconds")
            return [(o["kind"], o["metadata"]["name"], in_effect(o), [o.get("spec", {}).get(f) for f in fields]) for o in objects]

        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        released, reused = work / "released", work / "reused"
        released.mkdir()
        archive = subprocess.check_output(["git", "archive", os.environ["LAST_RELEASE"], "deploy"], cwd=ROOT)
        subprocess.run(["tar", "-xC", released], input=archive, check=True)
        # With --reuse-values, Helm renders the new templates with the defaults of the installed chart.
        shutil.copytree(ROOT / CHART, reused / CHART)
        shutil.copy(released / CHART / "values.yaml", reused / CHART)
        values = "monitoring.dashboard=false"
        for file in ("", "secure.yaml", "options.yaml"):
            before = kept(render(file, values, released))
            self.assertEqual(kept(render(file, values + ",commonLabels.team=payments,openshift=true")), before)
            self.assertEqual(render(file, values, reused), render(file, values, flags=["--is-upgrade"]))


if __name__ == "__main__":
    unittest.main()
