"""Runs containerd, the kubelet, kube-proxy and CoreDNS, and provides local volumes."""

import json
import shutil
from pathlib import Path

from control_plane import HOST, SERVICES, ControlPlane, run, wait
from images import image

PODS, GATEWAY = "10.78.0.0/16", "10.78.0.1"
ZONE = "zone-0"
VOLUMES = 60
SOCKET = "/run/containerd/containerd.sock"
PAUSE = "localhost/pause:1"


def program(name: str) -> Path:
    return Path(str(shutil.which(name)))


def start_containerd(plane: ControlPlane, binary: Path) -> None:
    networks, config = plane.work / "cni", plane.work / "containerd.toml"
    networks.mkdir()
    bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": PODS}}
    (networks / "pods.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}))
    config.write_text(f"""version = 2
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{PAUSE}"
        restrict_oom_score_adj = true
        disable_apparmor = true
        [plugins."io.containerd.grpc.v1.cri".cni]
        bin_dir = "{program("containerd").parents[1] / "lib/cni"}"
        conf_dir = "{networks}"
        """)
    plane.start("containerd", config=config)
    wait("containerd", lambda: run("ctr", "version"))
    for content in (image(PAUSE, program("busybox"), ["/bin/sleep", "1000000"]), image("seedlog:latest", binary, ["/usr/bin/seedlog"])):
        (plane.work / "image.tar").write_bytes(content)
        run("ctr", "--namespace", "k8s.io", "images", "import", plane.work / "image.tar")


def start_kubelet(plane: ControlPlane) -> None:
    # The kubelet insists on these kernel settings. Plain files show them here, and the kernel's own stay unchanged.
    for name, value in {"vm/overcommit_memory": 1, "kernel/panic": 10, "kernel/panic_on_oops": 1}.items():
        file = Path("/run") / Path(name).name
        file.write_text(f"{value}\n")
        run("mount", "-o", "bind,ro", file, f"/proc/sys/{name}")
    run("mount", "--bind", "/dev/null", "/dev/kmsg")
    config = plane.work / "kubelet.json"
    config.write_text(json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "address": HOST, "containerRuntimeEndpoint": f"unix://{SOCKET}", "volumePluginDir": "/var/lib/volume-plugins",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [HOST], "clusterDomain": "cluster.local", "syncFrequency": "10s",
        "failSwapOn": False, "failCgroupV1": False, "protectKernelDefaults": True, "oomScoreAdj": 0, "maxOpenFiles": 20000,
        "imageGCHighThresholdPercent": 100, "evictionHard": {"memory.available": "1Mi"},
    }))
    plane.start("kubelet", kubeconfig=plane.kubeconfig, config=config, node_ip=HOST, node_labels=f"topology.kubernetes.io/zone={ZONE}")


def start_services(plane: ControlPlane) -> None:
    """Starts the proxy of Services, and DNS with the cache times that kubeadm configures."""
    run("ip", "route", "add", SERVICES, "dev", "node0")
    plane.start("kube-proxy", kubeconfig=plane.kubeconfig, proxy_mode="iptables", cluster_cidr=PODS, oom_score_adj=0,
                conntrack_max_per_core=0, conntrack_tcp_timeout_established=0, conntrack_tcp_timeout_close_wait=0)
    config = plane.work / "Corefile"
    config.write_text(f""".:53 {{
        bind {HOST}
        kubernetes cluster.local {{
            kubeconfig {plane.kubeconfig} test
            ttl 30
        }}
        cache 30
        }}""")
    plane.start("coredns", conf=config)


def create_volumes(plane: ControlPlane) -> None:
    api = plane.client()
    metadata = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    api("/apis/storage.k8s.io/v1/storageclasses", "POST", {"metadata": metadata, "provisioner": "kubernetes.io/no-provisioner"})
    here = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}
    for n in range(VOLUMES):
        path = plane.work / f"volumes/volume-{n}"
        (path / "lost+found").mkdir(mode=0o700, parents=True)
        api("/api/v1/persistentvolumes", "POST", {"metadata": {"name": path.name}, "spec": {
            "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local",
            "local": {"path": str(path)}, "nodeAffinity": {"required": here},
        }})


def start_node(plane: ControlPlane, binary: Path) -> None:
    start_containerd(plane, binary)
    start_kubelet(plane)
    start_services(plane)
    create_volumes(plane)
    wait("the node", lambda: run("kubectl", "wait", "node/node", "--for=condition=Ready", "--timeout=0"))
