"""--image with Debian's Docker engine, for alice. The image holds busybox and the file /marker."""
import subprocess

import pytest
from machine import poll

IMAGE = "--image tools --"
OWN_WORKER = """mkdir -p .config/gpl
printf 'mdns = false\\nlisten = "127.0.0.1:7460"\\ncontainer_runtimes = ["docker"]\\n' >.config/gpl/gpl.toml
gpl worker --detach"""


@pytest.fixture(scope="module")
def docker(booted, deb):
    booted.boot()
    booted.reset(deb)
    booted.run("""set -e
        systemctl start docker; usermod -aG docker alice
        install -d -o alice /srv/work; mkdir -p /srv/root/bin; cd /srv/root; echo inside >marker; cp /bin/busybox bin
        for name in sh cat id sleep setsid stat tty httpd; do ln -s busybox bin/$name; done
        tar -c . | docker import -c 'ENTRYPOINT ["/absent"]' -c 'USER 1234' - tools""")
    yield booted
    booted.run("gpasswd -d alice docker; docker rmi -f tools; systemctl stop docker.socket docker containerd")


def alice(guest, script, **options):
    return guest.run(f"cd /srv/work; {script}", "alice", **options)


def has_container(guest):
    return guest.out("docker ps -aq") != "" or guest.succeeds("pgrep -xf 'sleep 7654'")


def test_a_local_run_belongs_to_its_user(docker):
    done = alice(docker, f"KEY=hidden gpl run --local -q -i --secret KEY --out result {IMAGE} "
                         "sh -c 'cat /marker - >result; echo $KEY $(id -u) $(stat -c %u result); exit 3'",
                 stdin="typed\n", check=False)
    uid = docker.out("id -u alice").strip()
    assert (done.returncode, done.stdout, done.stderr) == (3, f"hidden {uid} {uid}\n", "")
    assert docker.out("cat /srv/work/result") == "inside\ntyped\n" and not has_container(docker)


def test_a_terminal_and_a_missing_command(docker):
    assert alice(docker, f"gpl run --local -q --tty {IMAGE} sh -c tty").stdout.count("/dev/pts/") == 1
    done = alice(docker, f"gpl run --local {IMAGE} python3", check=False)
    assert done.returncode == 127 and "python3: executable file not found" in done.stderr


def test_the_system_worker_does_not_use_docker(docker):
    assert "the system worker does not use Docker" in alice(docker, "gpl doctor", check=False).stdout
    assert alice(docker, f"gpl run {IMAGE} id", check=False).returncode == 125


@pytest.mark.parametrize("victim", ["gpl", "gpl-guard"])
def test_no_container_outlives_a_killed_local_run(docker, victim):
    script = f"cd /srv/work; exec gpl run --local -q {IMAGE} sh -c 'setsid sleep 7654 & echo ready; wait'"
    with subprocess.Popen(docker.command(script, "alice"), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as client:
        assert client.stdout.readline() == b"ready\n" and has_container(docker)
        docker.run(f"kill -KILL $(pgrep -u alice -x {victim})")
        poll(lambda: not has_container(docker), "the container's removal")


def test_no_container_outlives_the_job_of_a_rootless_worker(docker):
    def start(options, script):
        job = alice(docker, f"gpl submit {options} {IMAGE} sh -c '{script}; echo ready; sleep 7654; :'").stdout.strip()
        poll(lambda: "ready" in alice(docker, f"gpl logs {job}").stdout, "the job to start")
        return job

    docker.run(OWN_WORKER, "alice")
    alice(docker, f"gpl serve --name web --ready /marker {IMAGE} httpd -f -h / -p 127.0.0.1:{{port}}")
    assert alice(docker, "gpl exec web -- cat /marker").stdout == "inside\n"
    alice(docker, "gpl cancel --wait web")

    job = start("", 'trap "cat /marker" TERM')
    alice(docker, f"gpl cancel --wait {job}")
    assert alice(docker, f"gpl logs {job}").stdout == "ready\ninside\n"
    poll(lambda: not has_container(docker), "the container's removal")

    job = start("--time-limit 30s --grace 1s", 'trap "" TERM')
    assert alice(docker, f"gpl wait {job}", check=False).returncode == 124
    assert not docker.succeeds("pgrep -xf 'sleep 7654'")
    poll(lambda: not has_container(docker), "the container's removal")

    start("", 'trap "" TERM')
    docker.run("kill -KILL $(pgrep -u alice -x gpl-keeper)")
    poll(lambda: not has_container(docker), "the container's removal")
    alice(docker, "gpl worker stop")
