"""The cases of gpl init that need their own hosts or wait for timeouts."""
import filecmp

from conftest import eventually
from empty_servers import ALL, empty_servers, init, provide
from members import ok, refused
from system_worker import private_system


def test_obstacles_are_reported_and_the_rest_is_set_up(gpl):
    with empty_servers(gpl, 2) as (laptop, lab1, lab2):
        provide(lab1.bin, uname="[ $1 = -n ] && echo lab1 || echo Darwin arm64")
        assert "--binary FILE" in init(laptop, "ssh://lab1", code=1)
        (lab1.bin / "uname").unlink()
        assert "is not gpl" in init(laptop, "--binary", "/bin/true", "ssh://lab1", code=1)
        mac, linux = laptop.home / "mac", laptop.home / "linux"
        mac.write_bytes(bytes.fromhex("cffaedfe0c000001"))
        linux.write_bytes(laptop.program.read_bytes() + b"another build")
        lab2.settings.write_text('listen = "127.0.0.1:x"\n')
        assert "but without lab2" in init(laptop, "--binary", mac, "--binary", linux, *ALL[:2], code=1)
        assert filecmp.cmp(linux, lab1.program, shallow=False)
        assert ok(laptop, "run", "--", "hostname") == "lab1"

        lab2.bash(f"rm -r {lab2.state}/gpl; echo 'mdns = false' > {lab2.settings}", check=True)
        ok(lab2, "coordinator", "--detach")
        assert "different clusters" in init(laptop, *ALL[:2], code=1)
        report = init(laptop, "ssh://lab2")
        assert "no first job" in report and "pass --peers ssh://lab1" in report
        ok(laptop, "worker", "--detach")
        assert "this machine's own worker" in init(laptop, "ssh://lab2", code=1)


def test_a_system_worker_is_used_and_never_shadowed(gpl, tmp_path):
    with private_system(tmp_path, gpl) as system:
        system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("client", member=False)
        system.start_worker()
        key = system.output("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat .ssh/*.pub\n"
                            "echo StrictHostKeyChecking accept-new > .ssh/config; chmod 600 .ssh/config", "client")
        system.output(f"umask 077; mkdir .ssh; echo '{key}' > .ssh/authorized_keys", "ana")
        system.output("usermod -p '*' ana; ssh-keygen -q -t ed25519 -N '' -f host; mkdir /run/sshd\n"
                      "/usr/sbin/sshd -f /dev/null -h /root/host -o ListenAddress=127.0.0.1")
        eventually(lambda: system.run("test -e /run/sshd.pid")[0] == 0)
        command = "gpl init ssh://ana@127.0.0.1 2>&1"
        report = system.output(command, "client")
        assert "job 1 ran on" in report and "the system worker survives logout" in report
        system.output("gpl worker stop", "gpl")
        assert "sudo systemctl start gpl-worker" in system.run(command, "client")[1]


def test_the_cluster_outlives_its_first_host_and_returns_after_all_have_stopped(gpl):
    with empty_servers(gpl, 3) as (laptop, lab1, lab2, lab3):
        init(laptop, "ssh://lab1")
        init(laptop, *ALL)
        eventually(lambda: "learner" not in ok(laptop, "peers"), 30)
        ok(lab1, "worker", "stop")
        assert "uses ssh://lab2" in refused(laptop, "run", "--on", "lab3", "--", "true", code=0)
        for server in (lab2, lab3):
            ok(server, "worker", "stop")
        assert "job 4 ran on" in init(laptop, *ALL)


def test_a_restricted_host_is_never_the_default(gpl):
    with empty_servers(gpl, 2) as (laptop, _, _):
        init(laptop, "--role", "worker", *ALL[:2])
        assert "such as lab1" in init(laptop, "ssh://lab2", code=1)
        init(laptop, "ssh://lab2", "ssh://lab1")
        assert "lab2" not in laptop.settings.read_text()
