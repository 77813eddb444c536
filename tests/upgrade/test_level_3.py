"""Services, members and pools across the upgrade from the real binary of cdfc4db0 (gpl 0.2.0).

test_rolling.py has the tests that apply to every release.
"""
import contextlib
import filecmp
import os
import pathlib

import pytest
import services
from conftest import eventually
from ephemeral import Ephemeral
from members import admit, listed, ok, refused
from sshd import Sshd
from test_rolling import await_voters, cluster_of, downgrade, install, level_of, upgrade, version_of


@pytest.fixture(scope="module")
def old():
    return os.environ["GPL_BINARY_CDFC4DB0"]


def test_a_service_and_its_member_outlast_an_upgrade_a_downgrade_and_the_rise_of_the_level(gpl, old):
    with cluster_of(gpl, [old] * 3, spare=2) as (*lab, ana, bob):
        first = lab[0]
        install(ana, old)
        admit(first, ana, "ana")
        ok(first, "key", "rotate")
        services.serve(ana, "--on", "lab2")
        port = services.forward(ana)
        replica = port.get()["pid"]

        def switch(change, machine, binary):
            change(machine, binary)
            await_voters(lab)
            assert port.get()["pid"] == replica
            assert ok(ana, "run", "--on", machine.name, "--", "hostname") == machine.name

        first.write_config("max_feature_level = 3\n")
        for machine in lab:
            switch(upgrade, machine, gpl)
        assert b"feature level 3 (max_feature_level is set on lab1)" in first("doctor").stdout
        # The old release must read what the new one writes at level 3.
        admit(first, bob, "bob")
        ok(first, "quota", "bob", "--share", "5")
        services.serve(bob, "--on", "lab3", name="second")
        job = ok(bob, "submit", "--out", "result", "--", "sh", "-c", "echo new | tee result")
        ok(bob, "wait", job)

        for machine in reversed(lab):
            switch(downgrade, machine, old)
        ok(bob, "get", job)
        assert (ok(bob, "logs", job), (bob.work / "result").read_text()) == ("new", "new\n")
        assert [row["share"] for row in ana.told("quota", "bob")["people"]] == [5]
        assert services.forward(bob, "second").get()["version"] == "v1"

        first.write_config("")
        for machine in lab:
            assert level_of(first) == 3
            switch(upgrade, machine, gpl)
        eventually(lambda: level_of(ana) > 3, what="that the level rises")
        services.serve(ana, version="v2")
        eventually(lambda: port.get()["version"] == "v2")


@pytest.mark.parametrize("newer", ["client", "peer"])
def test_a_member_joins_and_serves_through_a_peer_of_another_release(gpl, old, newer):
    peer_binary, client_binary = (old, gpl) if newer == "client" else (gpl, old)
    with cluster_of(gpl, [peer_binary], spare=1) as (server, ana):
        for machine in (server, ana):
            install(machine, client_binary)
        admit(server, ana, "ana")
        assert ("ana", "person", "user", "active") in listed(ana)
        services.serve(ana)
        assert services.forward(ana).get()["version"] == "v1"
        assert ok(ana, "run", "--service", "web", "--", "printenv", "GPL_SERVICE_WEB").startswith("127.")
        ok(ana, "cancel", "--wait", "web")
        assert "ana" in ok(ana, "usage")
        assert "max_feature_level" not in ok(server, "doctor")
        ok(server, "revoke", "ana")
        assert "revoked" in refused(ana, "status", code=125)


def test_an_old_ephemeral_worker_holds_the_level_until_it_leaves_and_cannot_return(gpl, old):
    with cluster_of(gpl, [old], spare=1) as (server, node):
        install(node, old)
        worker = Ephemeral(server, node)
        upgrade(server, gpl)
        [name] = set(server.peers()) - {server.name}
        job = ok(server, "submit", "--on", name, "--", "echo", "handed over")
        ok(server, "wait", job)
        assert level_of(server) == 3
        worker.stop()
        eventually(lambda: level_of(server) > 3, what="that the level rises")
        assert ok(server, "logs", job) == "handed over"

        late = Ephemeral(server, node, wait=False)
        assert late.process.wait(timeout=30) == 1 and f"Install gpl {version_of(server)}" in late.said(), late.said()
        assert list(server.peers()) == [server.name]


def test_a_slurm_pool_starts_workers_of_the_new_release_after_the_upgrade(gpl, old):
    with cluster_of(gpl, [old]) as (login,):
        ok(login, "worker", "stop")
        login.env["FAKE_SLURM"] = str(login.home)
        for name in ("sbatch", "squeue", "scancel"):
            (login.bin / name).symlink_to(pathlib.Path(services.__file__).with_name("fake_slurm.py"))
        ok(login, "worker", "--detach")
        ok(login, "pool", "add", "slurm", "--cpus", "1", "--idle-timeout", "1s", "--poll-interval", "1s")
        ok(login, "run", "--label", "pool=slurm", "--", "true")
        upgrade(login, gpl)
        eventually(lambda: level_of(login) > 3, 60, "that the old worker leaves and the level rises")
        ok(login, "run", "--label", "pool=slurm", "--", "true")


@contextlib.contextmanager
def host_with(gpl, cluster_binary, host_binary):
    """Yields a peer with the current client, and the host lab2, which it reaches with ssh."""
    with cluster_of(gpl, [cluster_binary], spare=1) as (server, host):
        install(server, gpl)
        install(host, host_binary)
        (host.config / "gpl" / "cluster.key").unlink()
        Sshd(host).admit(server)
        yield server, host


def test_peers_add_uses_the_hosts_old_binary_at_level_3(gpl, old):
    with host_with(gpl, old, old) as (server, host):
        ok(server, "peers", "add", "ssh://lab2")
        assert server.peers()["lab2"]["version"] == "0.2.0" and not (host.home / ".local/bin").exists()


def test_peers_add_copies_gpl_to_a_host_whose_binary_is_below_the_clusters_level(gpl, old):
    with host_with(gpl, gpl, old) as (server, host):
        copy = host.home / ".local/bin/gpl"
        copy.parent.mkdir(parents=True)
        copy.symlink_to(host.gpl)
        assert "Upgrade or remove it" in refused(server, "peers", "add", "ssh://lab2")
        assert "lab2" not in [name for name, *_ in listed(server)]
        copy.unlink()
        ok(server, "peers", "add", "ssh://lab2")
        assert filecmp.cmp(copy, gpl) and ok(server, "run", "--on", "lab2", "--", "hostname") == "lab2"


def test_a_downgrade_after_the_level_has_risen_is_reported_and_loses_nothing(gpl, old):
    with cluster_of(gpl, [gpl]) as (machine,):
        job = ok(machine, "submit", "--", "echo", "kept")
        ok(machine, "wait", job)
        ok(machine, "worker", "stop")
        install(machine, old)
        machine.work_on(wait=False)
        eventually(lambda: "needs a newer gpl" in machine.said())
        upgrade(machine, gpl)
        assert ok(machine, "logs", job) == "kept"
