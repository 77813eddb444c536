"""A stand-in for the kubelets of a site. It runs each container as PID 1 of new namespaces on the pod's node.

Every image is this machine's file system with its own /usr/local/bin. The image "gpl" has gpl there, the image "plain"
does not, and no other image can be pulled. A pod sees as many fake GPUs as it requests.
"""
import base64
import contextlib
import http.server
import math
import os
import pathlib
import re
import shlex
import signal
import ssl
import subprocess
import threading

from conftest import PATH
from pool_site import install_gpus
from services import socket_in

CORE = "/api/v1/namespaces/ml"
UNITS = {"": 1, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30}


def requested(container, resource):
    number, unit = re.fullmatch(r"(\d+)(\D*)", container["resources"].get("requests", {}).get(resource, "0")).groups()
    return math.ceil(int(number) * UNITS[unit])


def variable_value(container, variable):
    if "value" in variable:
        return variable["value"]
    return str(requested(container, variable["valueFrom"]["resourceFieldRef"]["resource"].removeprefix("requests.")))


class Pod:
    def __init__(self, site, pod):
        self.site, self.name, self.spec = site, pod["metadata"]["name"], pod["spec"]
        [self.node] = [node for node in site.nodes if node.name == self.spec["nodeName"]]
        [self.container] = self.spec["containers"]
        self.directory, self.log = self.node.base / self.name, site.shared / f"{self.name}.log"
        self.process, self.state, self.is_stopping = None, None, False

    def report(self, phase, kind, **details):
        if self.state != (kind, details):
            self.state = kind, details
            status = {"name": self.container["name"], "image": self.container["image"], "state": {kind: details}}
            self.site.api("PATCH", f"{CORE}/pods/{self.name}/status",
                          {"status": {"phase": phase, "containerStatuses": [status]}})

    def prepare_volumes(self):
        for volume in self.spec["volumes"]:
            directory = self.directory / volume["name"]
            directory.mkdir(parents=True, exist_ok=True)
            if "secret" in volume:
                secret = self.site.api("GET", f"{CORE}/secrets/{volume['secret']['secretName']}")
                if secret is None:
                    return False
                for name, data in secret["data"].items():
                    (directory / name).write_bytes(base64.b64decode(data))
        return True

    def start(self, container):
        programs = self.directory / f"{container['name']}.bin"
        programs.mkdir()
        if container["image"] == "gpl":
            (programs / "gpl").symlink_to(self.node.gpl)
        if gpus := requested(container, "nvidia.com/gpu"):
            install_gpus(programs, gpus)
        steps = [["hostname", self.name], ["mount", "-t", "tmpfs", "none", "/run"],
                 ["mkdir", "-m", "1777", "/run/tmp", "/run/lock"],
                 ["mount", "--bind", str(programs), "/usr/local/bin"]]
        steps += [["mount", "--mkdir", "--bind", str(self.directory / mount["name"]), mount["mountPath"]]
                  for mount in container["volumeMounts"]]
        (self.directory / "hosts").write_text(f"127.0.0.1 localhost\n{self.node.host.v4} {self.name}\n")
        steps.append(["mount", "--bind", str(self.directory / "hosts"), "/etc/hosts"])
        steps.append(["exec", *(word.replace("$$", "$") for word in container["command"])])
        env = {variable["name"]: variable_value(container, variable) for variable in container.get("env", [])}
        with open(self.log, "ab") as log:
            return self.node.host.start(
                "nsenter", "-t", self.node.holder.pid, "-m", "unshare", "--uts", "--pid", "--kill-child",
                "--mount-proc", "sh", "-ec", "\n".join(map(shlex.join, steps)),
                env={"PATH": PATH, "TMPDIR": "/run/tmp", **env}, stdout=log, stderr=subprocess.STDOUT)

    def send_signal(self, number):
        pid = self.process.pid
        for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(child), number)

    def synchronize(self, is_deleted):
        if self.process and self.process.poll() is None:
            if is_deleted and not self.is_stopping:
                self.is_stopping = True
                self.send_signal(signal.SIGTERM)
            return
        if self.process:
            code = self.process.returncode
            self.report("Failed" if code else "Succeeded", "terminated", exitCode=code if code >= 0 else 128 - code,
                        reason="Error" if code else "Completed")
        if is_deleted:
            self.site.api("DELETE", f"{CORE}/pods/{self.name}?gracePeriodSeconds=0")
        elif self.container["image"] not in ("gpl", "plain"):
            self.report("Pending", "waiting", reason="ImagePullBackOff")
        elif not self.process and self.prepare_volumes():
            for container in self.spec.get("initContainers", []):
                assert self.start(container).wait() == 0, self.log.read_text()
            self.process = self.start(self.container)
            self.report("Running", "running")


class LogHandler(http.server.BaseHTTPRequestHandler):
    """Serves /containerLogs/NAMESPACE/POD/CONTAINER to the API server."""

    def do_GET(self):
        log = self.server.pods[self.path.split("/")[3]].log
        data = log.read_bytes() if log.exists() else b""
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


class Kubelet(threading.Thread):
    """A pod that is deleted by force keeps running, as on a node that has lost contact with the API server."""

    def __init__(self, site):
        super().__init__(daemon=True)
        self.site, self.pods, self.stopped = site, {}, threading.Event()
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(site.certificate, site.key)
        self.listener = socket_in(site.login)
        self.listener.bind((site.login.host.v4, 10250))
        self.listener.listen()
        self.listener.settimeout(0.2)
        capacity = {"cpu": "2", "memory": "4Gi", "pods": "10", "nvidia.com/gpu": "2"}
        for node in site.nodes:
            node.hide(site.login)
            site.api("POST", "/api/v1/nodes", {
                "metadata": {"name": node.name, "labels": {"kubernetes.io/hostname": node.name}},
                "status": {"capacity": capacity, "addresses": [{"type": "InternalIP", "address": site.login.host.v4}]}})

    def run(self):
        while not self.stopped.is_set():
            for pod in self.site.api("GET", f"{CORE}/pods?fieldSelector=spec.nodeName!=")["items"]:
                known = self.pods.setdefault(pod["metadata"]["name"], Pod(self.site, pod))
                known.synchronize("deletionTimestamp" in pod["metadata"])
            with contextlib.suppress(OSError):
                connection, address = self.listener.accept()
                with self.tls.wrap_socket(connection, server_side=True) as secured:
                    LogHandler(secured, address, self)
        self.listener.close()
