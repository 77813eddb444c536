"""Pools on a real Kubernetes control plane with a stand-in kubelet. Start this through tests/pools/run."""
import base64
import json
import signal

import pytest
from conftest import eventually
from kubelet import CORE
from kubernetes_site import KubernetesSite
from laptop_flow import run_flow
from members import ok, refused

TEMPLATE = """apiVersion: v1
kind: Pod
metadata:
  labels: {team: vision}
spec:
  nodeSelector: {kubernetes.io/hostname: node2}
  containers:
    - name: main
      image: gpl
      resources:
        limits: {cpu: 500m, memory: 1Gi, nvidia.com/gpu: 1}
"""


@pytest.fixture
def site(gpl):
    with KubernetesSite.running(gpl) as site:
        site.start_coordinator()
        yield site


def test_every_kind_of_job_runs_from_a_laptop(site):
    site.kubectl("taint", "nodes", "--all", "nvidia.com/gpu=present:NoSchedule")
    run_flow(site, "--image", "plain", "--gpl-image", "gpl", "--gpus", "2", "--time", "1h")


def test_a_task_resumes_after_an_eviction(site):
    site.add_pool("--image", "gpl")
    with site.resumed_job():
        [name] = site.kubelet.pods
        site.api("POST", f"{CORE}/pods/{name}/eviction",
                 {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})


@pytest.mark.parametrize("has_vanished", [False, True], ids=["terminated", "vanished"])
def test_only_a_terminated_container_proves_that_its_task_ended(site, has_vanished):
    site.add_pool("--image", "gpl")
    job = site.start_job('[ -e "$0" ] || { touch "$0"; sleep 600; }', "--on-loss", "restart")
    [pod], [allocation] = site.kubelet.pods.values(), site.pool()["allocations"]
    if has_vanished:
        pod.is_stopping = True
        site.kubectl("delete", "pod", pod.name, "--force")
    pod.send_signal(signal.SIGKILL)
    if has_vanished:
        site.wait_until_empty()
        assert len(site.kubelet.pods) == 1
        ok(site.login, "peers", "forget", allocation["worker"])
    assert site.login("wait", job).returncode == (125 if has_vanished else 0)
    site.wait_until_empty()


def test_a_template_shapes_the_pod_and_the_ticket_stays_in_its_secret(site):
    (site.login.work / "pod.yaml").write_text(TEMPLATE)
    site.add_pool("--pod-template", "pod.yaml", idle="1m")
    # The pool keeps the namespace that it was added with.
    site.tool("kubectl", "config", "set-context", "--current", "--namespace=other")
    assert "GPL_POD" not in ok(site.login, "run", "--gpus", "1", "--memory", "1Gi", "--", "env")
    for too_much in (["--gpus", "2"], ["--cpus", "2"], ["--memory", "1025Mi"]):
        refused(site.login, "run", *too_much, "--", "true", code=125)
    [job], [pod], [secret] = map(site.objects, ("jobs", "pods", "secrets"))
    assert (pod["spec"]["nodeName"], pod["metadata"]["labels"]["team"]) == ("node2", "vision")
    mounts = pod["spec"]["containers"][0]["volumeMounts"]
    assert {mount["mountPath"] for mount in mounts} == {"/dev/shm", "/run/gpl-ticket"}
    assert base64.b64decode(secret["data"]["ticket"]).decode() not in json.dumps([job, pod])
    ok(site.login, "pool", "remove", "kubernetes")
    eventually(lambda: not site.allocations())


def test_a_wait_is_explained_by_the_quota_or_the_scheduler(site):
    site.kubectl("create", "quota", "none", "--hard=pods=0")
    eventually(lambda: site.objects("resourcequotas")[0]["status"].get("used"))
    site.add_pool("--image", "gpl", "--gpus", "3", "--cpus", "1")
    job = ok(site.login, "submit", "--gpus", "3", "--", "true")
    site.wait_for_reason(job, "exceeded quota: none")
    site.kubectl("delete", "quota", "none")
    site.wait_for_reason(job, "3 Insufficient nvidia.com/gpu")
    ok(site.login, "cancel", job)
    site.wait_until_empty()


@pytest.mark.parametrize("image, message", [("missing", "cannot pull image missing"), ("plain", "gpl: not found")])
def test_a_pool_with_a_wrong_image_pauses(site, image, message):
    site.add_pool("--image", image)
    ok(site.login, "submit", "--", "true")
    eventually(lambda: site.pool()["state"] == "paused", 120)
    assert message in site.pool()["last_error"]
    site.wait_until_empty()


def test_a_restart_between_the_job_and_its_secret_completes_the_submit(site):
    site.add_pool("--image", "gpl", "--max", "3")
    site.wrap("kubectl", f'{site.programs}/kubectl "$@" || exit; case "$*" in *metadata.uid*) exec sleep 60; esac')
    job = ok(site.login, "submit", "--", "true")
    eventually(site.allocations)
    site.coordinator.kill()
    site.coordinator.wait()
    assert not site.objects("secrets")
    site.start_coordinator()
    ok(site.login, "wait", job)
    site.wait_until_empty()
    assert len(site.kubelet.pods) == 1


def test_the_dry_run_refuses_what_cannot_work(site):
    (site.login.work / "typo.yaml").write_text(TEMPLATE.replace("nodeSelector", "nodeSelect"))
    (site.login.work / "broken.yaml").write_text("spec: [")
    for option, message in (("--namespace=default", "forbidden"), ("--context=missing", "missing"),
                            ("--pod-template=typo.yaml", "unknown field"), ("--pod-template=broken.yaml", "as a Pod")):
        done = site.login("pool", "add", "kubernetes", "--image", "gpl", option)
        assert done.returncode != 0 and message in done.stderr.decode(), option
    assert not site.login.told("pool", "list")["pools"] and not site.allocations()
