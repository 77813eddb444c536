"""Jobs beside a paused NFS server, a stalled keeper, a logout and cgroups."""
from machine import poll

IN_NEW_DIRECTORY = "cd $(mktemp -d); "


def submit(guest, options, script, user="alice"):
    return guest.out(f"{IN_NEW_DIRECTORY}gpl submit {options} -- sh -c '{script}'", user).strip()


def first_output(guest, number):
    return poll(lambda: guest.out(f"gpl logs {number}"), "the job's output")


def test_a_paused_nfs_server_holds_up_only_its_own_job(guest):
    guest.mount_nfs("/srv/nfs")
    guest.run("mkdir -m 755 /srv/nfs/project", "alice")
    blocker = submit(guest, "", "echo started; sleep 600")
    stuck = guest.out(f"cd /srv/nfs/project; gpl submit --no-stage --after {blocker}:any -- true", "alice").strip()
    guest.run("sync; echo 2 > /proc/sys/vm/drop_caches")
    with guest.nfs_paused():
        guest.run(f"gpl cancel --wait {blocker}")
        poll(lambda: "D" in guest.out("ps -o stat= -C gpl-guard || true"), "that the job reaches the mount")
        guest.run(f"gpl cancel --wait {stuck}", timeout=60)
        assert guest.out(IN_NEW_DIRECTORY + "gpl run -- echo fine", "bob") == "fine\n"


def test_a_guard_ends_its_job_when_the_keeper_stalls_beyond_the_lease(guest):
    script = "echo $GPL_ATTEMPT; [ $GPL_ATTEMPT = 2 ] || exec sleep 777"
    number = submit(guest, "--on-loss retry", script)
    first_output(guest, number)
    keeper = guest.out("pgrep -x gpl-keeper").strip()
    guest.run(f"kill -STOP {keeper}")
    try:
        poll(lambda: not guest.succeeds("pgrep -f '^sleep 777'"), "the end of the 3-minute lease", 200)
    finally:
        guest.run(f"kill -CONT {keeper}")
    assert guest.out(f"gpl wait {number}; gpl logs {number}").split()[-1] == "2"


def test_a_logout_leaves_the_shared_memory_of_a_job(guest):
    guest.put("/etc/gpl-accounts", "local:alice alice\n")
    script = "touch /dev/shm/kept; until [ -e /srv/gate ]; do sleep 0.5; done; rm /dev/shm/kept"
    number = guest.login(f"{IN_NEW_DIRECTORY}gpl submit -- sh -c '{script}'; "
                         "until [ -e /dev/shm/kept ]; do sleep 0.5; done", "alice").stdout.strip()
    # Another user's logout shows when logind would have cleaned up.
    guest.login("touch /dev/shm/other", "bob")
    poll(lambda: not guest.succeeds("test -e /dev/shm/other"), "logind's clean-up")
    guest.run(f"touch /srv/gate; gpl wait {number}")
    poll(lambda: "alice" not in guest.out("loginctl list-users"), "the end of the job's session")


def test_a_job_gets_a_cgroup_with_its_limits_and_cpu_weight(guest):
    assert "limits use cgroups" in guest.out("gpl doctor", "alice")
    script = "cd /sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup); cat memory.max cpu.weight"
    limits = guest.out(f"{IN_NEW_DIRECTORY}gpl run --memory 64Mi --cpus 1 -- sh -c '{script}'", "alice")
    assert limits.split() == [str(64 << 20), "100"]
    done = guest.run(f"{IN_NEW_DIRECTORY}gpl run --memory 50Mi -- sh -c 'head -c 150M /dev/zero > /dev/shm/big'",
                     "alice", check=False)
    guest.run("rm -f /dev/shm/big")
    assert done.returncode == 137 and "Request more" in done.stderr


def test_a_shortage_of_the_machine_is_not_blamed_on_its_victim(guest):
    number = submit(guest, "--memory 512Mi", "echo started; exec sleep 600")
    first_output(guest, number)
    guest.run("echo f > /proc/sysrq-trigger")
    message = guest.run(f"gpl attach {number}", "alice", check=False).stderr
    assert "the machine ran out" in message and "Request more" not in message


def test_a_rootless_worker_that_enforces_limits_gets_cgroups_and_can_restart(guest):
    guest.run("systemctl stop gpl-worker; rm -r /run/gpl; loginctl enable-linger bob")
    guest.login("mkdir -p .config/gpl; echo 'limits = \"enforce\"' > .config/gpl/gpl.toml; "
                "systemctl --user start gpl-worker", "bob")
    poll(lambda: guest.succeeds("gpl peers", "bob"), "the worker")
    number = submit(guest, "", "cat /proc/self/cgroup; until [ -e /srv/gate ]; do sleep 0.5; done", "bob")
    cgroup = poll(lambda: guest.out(f"gpl logs {number}", "bob"), "the job's output")
    assert "/gpl-jobs-" in cgroup and "/job-" in cgroup
    guest.login("systemctl --user restart gpl-worker", "bob")
    guest.run("touch /srv/gate")
    poll(lambda: guest.succeeds(f"gpl wait {number}", "bob"), "the job's end")
