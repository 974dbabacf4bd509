"""Tests of the rendered chart. .ci/lint runs them. They need helm, PyYAML and the commit LAST_RELEASE, but no cluster."""

import base64
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import yaml

HERE = Path(__file__).resolve().parent
ROOT, CHART = HERE.parents[2], "deploy/helm/seedlog"


def render(file: str = "", values: str = "", root: Path = ROOT) -> list[Any]:
    command = ["helm", "template", "seedlog", str(root / CHART), "--set", values, *(["-f", str(HERE / file)] if file else [])]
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
        def kept(objects: list[Any]) -> list[Any]:
            fields = ("selector", "podSelector", "volumeClaimTemplates", "serviceName", "podManagementPolicy", "minReadySeconds")
            return [(o["kind"], o["metadata"]["name"], o.get("data"), [o.get("spec", {}).get(f) for f in fields]) for o in objects]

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
            self.assertEqual(render(file, values, reused), render(file, values))


if __name__ == "__main__":
    unittest.main()
