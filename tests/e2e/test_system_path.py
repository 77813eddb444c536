"""The system worker mounts a job's copy at its project's path, without a user namespace."""
import pytest
from container import poll
from project_lab import Shell, hinted_flags, job
from system_worker import private_system


@pytest.fixture(scope="module")
def system(gpl, tmp_path_factory):
    with private_system(tmp_path_factory.mktemp("system"), gpl) as system:
        system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.start_worker()
        yield system


@pytest.fixture
def sh(system):
    """Neither the worker nor a job can enter this project."""
    return Shell(lambda script: system.run(script, "ana")).create()


@pytest.mark.parametrize("files", [1, 210], ids=["copy", "overlay"])
def test_a_job_runs_at_its_projects_path_and_sees_the_owners_of_files(sh, files):
    view = "pwd -P; readlink /proc/self/ns/user; stat -c %U /etc/passwd"
    assert sh(f"touch $(seq {files}); " + job(f"{view}; cp ../config result")) == sh(view)
    assert sh("cat result") == "one"
    assert sh(job("pwd -P", "--no-same-path")) != sh.directory


def test_each_task_has_its_own_copy(sh):
    sh(job(f"test $(pwd -P) = {sh.directory}; test ! -e seen; touch seen", "--array 1-12 --out ''"))


def test_neither_the_job_nor_its_guard_keeps_a_capability(sh):
    status = sh(job("grep -hE '^(Cap[IPEA]|NoNewPrivs)' /proc/$$/status /proc/$PPID/status"))
    assert status.count(":\t0000000000000000") == 8 and status.count("NoNewPrivs:\t1") == 2, status


def test_a_failed_job_is_not_told_of_a_user_namespace(sh):
    done = sh.run(job("false"), check=False)
    assert done.returncode == 1 and "namespace" not in done.stderr and not hinted_flags(done.stderr)


def test_exec_has_the_same_view_and_other_jobs_do_not(sh):
    number = sh(job("echo live > ../state; echo ready; exec sleep 600", verb="submit"))
    try:
        poll(lambda: sh(f"gpl logs {number}"), "the job's output")
        assert sh(job("pwd -P; cat ../state", number, "exec")).split() == [sh.directory, "live"]
        sh(job(f"test ! -e {sh.top}", "--no-same-path"))
    finally:
        sh(f"gpl cancel --wait {number}")


def run_in_hidden_project(system, parent, options=""):
    """Runs a job from `parent`/project. The submitter has a `parent` of her own, which the worker does not see."""
    run = f"mkdir {parent}/project; cd {parent}/project; " + job("pwd -P", options)
    return system.run(f"unshare --mount sh -es <<'END'\nmount -t tmpfs none {parent}\n"
                      f"runuser -u ana -- sh -e <<'ANA'\n{run}\nANA\nEND")


@pytest.mark.parametrize("setup", ["install -d -m 1777 .; install -d -m 1700 -o 4321 project",
                                   "install -d -m 1777 .; install -d -m 700 -o 4321 project", "chmod 711 ."],
                         ids=["foreign mount point", "foreign directory", "parent that cannot be listed"])
def test_a_job_gets_no_mount_that_others_can_remove_or_that_hides_files(system, setup):
    parent = system.output("mktemp -d -p /opt").strip()
    system.output(f"chmod 755 {parent}")
    assert run_in_hidden_project(system, parent)[1] == f"{parent}/project\n"
    system.output(f"cd {parent}; {setup}")
    code, directory, _ = run_in_hidden_project(system, parent)
    assert code == 0 and directory.startswith("/var/lib/gpl/")
    assert run_in_hidden_project(system, parent, "--same-path")[0] == 125


@pytest.mark.parametrize("end", ["gpl cancel --wait {number}", "kill -KILL {guard}"], ids=["cancel", "killed guard"])
def test_a_mount_point_ends_with_its_job(system, end):
    """The submitter has a /tmp of her own, so the project's path is missing where the job can create it."""
    submit = "mkdir /tmp/project; cd /tmp/project; " + job("echo $PPID $(pwd -P); exec sleep 600", verb="submit")
    number = system.output(f"unshare --mount sh -es <<'END'\nmount -t tmpfs none /tmp\n"
                           f"runuser -u ana -- sh -e <<'ANA'\n{submit}\nANA\nEND").strip()
    guard, directory = poll(lambda: system.run(f"gpl logs {number}", "ana")[1], "the job's output").split()
    assert directory == "/tmp/project"
    system.output(f"test -d {directory}; " + end.format(number=number, guard=guard))
    poll(lambda: system.run(f"test -e {directory} || pgrep -f '^sleep 600'")[0] == 1, "the end of the job")


def test_a_call_keeps_its_warm_interpreter(sh):
    sh.write({"main.py": """import gpulayer, os
@gpulayer.function()
def pid(): return os.getpid()
if __name__ == "__main__": print(len({pid.remote() for _ in range(3)}))"""})
    assert sh("PYTHONPATH=$(gpl python --path) /usr/bin/python3 main.py") == "1"
