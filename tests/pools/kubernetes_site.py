"""A real Kubernetes control plane on the login host. gpl has only the permissions of share/kubernetes/rbac.yaml."""
import contextlib
import http.client
import json
import os
import secrets
import ssl

from conftest import ROOT, eventually
from kubelet import CORE, Kubelet
from pool_site import Site
from services import socket_in

JOBS = "/apis/batch/v1/namespaces/ml/jobs"


class KubernetesSite(Site):
    engine = "kubernetes"

    @classmethod
    @contextlib.contextmanager
    def running(cls, gpl):
        with super().running(gpl) as site:
            site.kubelet = Kubelet(site)
            site.kubelet.start()
            try:
                yield site
            finally:
                site.kubelet.stopped.set()
                site.kubelet.join()

    def start_engine(self):
        base, login = self.login.base, self.login
        self.programs, self.token = f"{os.environ['GPL_POOLS_ENV']}/bin", secrets.token_hex()
        self.certificate, self.key, self.admin_config = base / "tls.crt", base / "tls.key", base / "admin.json"
        login.env["KUBECONFIG"] = str(base / "kubeconfig.json")
        self.wrap("kubectl", f'exec {self.programs}/kubectl "$@"')
        self.tool("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                  "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key, "-out", self.certificate)
        self.tls = ssl.create_default_context(cafile=self.certificate)
        (base / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        self.write_kubeconfig(self.admin_config, self.token)
        self.daemon(login, "etcd", f"{self.programs}/etcd", "--data-dir", base / "etcd")
        self.daemon(login, "kube-apiserver", f"{self.programs}/kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                    f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={self.key}",
                    "--bind-address=127.0.0.1", f"--advertise-address={login.host.v4}",
                    "--service-cluster-ip-range=10.78.0.0/24", "--service-account-issuer=https://127.0.0.1:6443",
                    f"--service-account-key-file={self.certificate}", f"--service-account-signing-key-file={self.key}",
                    f"--token-auth-file={base}/tokens.csv", "--authorization-mode=RBAC",
                    "--disable-admission-plugins=TaintNodesByCondition", "--feature-gates=WatchList=false")
        eventually(self.is_ready, 120, "the API server's start")
        common = [f"--kubeconfig={self.admin_config}", "--leader-elect=false", "--secure-port=0"]
        self.daemon(login, "kube-scheduler", f"{self.programs}/kube-scheduler", *common)
        self.daemon(login, "kube-controller-manager", f"{self.programs}/kube-controller-manager", *common,
                    "--controllers=job,garbagecollector,ttl-after-finished,serviceaccount,resourcequota")
        self.kubectl("create", "namespace", "ml")
        self.kubectl("apply", "-f", ROOT / "share/kubernetes/rbac.yaml")
        self.write_kubeconfig(base / "kubeconfig.json", self.kubectl("create", "token", "gpl-pool"))
        eventually(lambda: self.api("GET", f"{CORE}/serviceaccounts/default"), 60, "the controllers' start")

    def write_kubeconfig(self, path, token):
        cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": str(self.certificate)}
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "ml"}}]}))

    def is_ready(self):
        """The controller manager exits if the API server is not healthy within 10 seconds."""
        return self.login.command(f"{self.programs}/kubectl", f"--kubeconfig={self.admin_config}", "get",
                                  "--raw=/healthz").returncode == 0

    def api(self, method, path, body=None):
        """Sends a request as the administrator. Returns None if the object does not exist."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 6443)) as connection:
            connection.sock = self.tls.wrap_socket(socket_in(self.login), server_hostname="127.0.0.1")
            connection.sock.settimeout(60)
            connection.sock.connect(("127.0.0.1", 6443))
            kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
            connection.request(method, path, body and json.dumps(body),
                               {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            response = connection.getresponse()
            text = response.read()
        assert response.status < 300 or response.status == 404, text
        return None if response.status == 404 else json.loads(text)

    def kubectl(self, *words):
        """Runs kubectl as the administrator."""
        return self.tool(f"{self.programs}/kubectl", f"--kubeconfig={self.admin_config}", *words)

    def objects(self, kind):
        return self.api("GET", JOBS if kind == "jobs" else f"{CORE}/{kind}")["items"]

    def allocations(self):
        return [item["metadata"]["name"] for kind in ("jobs", "pods", "secrets") for item in self.objects(kind)]
