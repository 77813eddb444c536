"""--worker-data, PYTHONPATH and a project's peers, on machines that share no files."""
import pytest
from conftest import eventually
from machines import cluster, machines
from namespaces import needs_namespaces
from test_project_defaults import output, usage_error

pytestmark = needs_namespaces


@pytest.fixture(scope="module")
def lab(gpl):
    with machines(gpl, 3) as three:
        for one in three:
            for other in set(three) - {one}:
                one.hide(other)
        for one in three[1:]:
            one.write_config('labels = { kind = "server" }\n')
        (three[2].home / "rows").write_text("rows of ")
        cluster(*three)
        yield three


@pytest.fixture
def home(lab, request):
    """The first machine, in a new directory."""
    lab[0].work = lab[0].base / request.node.name[:40]
    lab[0].work.mkdir(exist_ok=True)
    return lab[0]


def test_a_job_goes_to_its_data_which_replaces_a_local_sample(lab, home):
    (home.work / "set").mkdir()
    (home.work / "set/rows").write_text("sample")
    (home.work / ".gpl.toml").write_text(f'worker_data = ["{lab[2].home}=set"]\n')
    done = home("run", "--", "sh", "-c", "cat set/rows; echo $GPL_PEER $GPL_ATTEMPT")
    assert (output(done), done.stderr) == ("rows of lab3 1", b"")
    assert output(home("attach", output(home("rerun", "last")))) == "rows of lab3 1"
    assert output(home("call", "os.path:getsize", "set/rows")) == "8"
    output(home("run", "--array", "0-99", "--", "test", "-L", "set", "-a", "-f", "set/rows"))


@pytest.mark.parametrize("options", ["", "--local", "--on lab2", "--label kind=server", "--nodes 2",
                                     "--array 0-999999 --retries 3"])
def test_a_job_fails_if_no_machine_has_its_data(home, options):
    done = home("run", "--worker-data", "/usr", "--worker-data", "/absent", *options.split(), "--", "true")
    assert done.returncode == 125 and b"cannot read /absent" in done.stderr, done.stderr


@pytest.mark.parametrize("options", ["--checkpoint ck", "--local"])
def test_a_job_without_its_data_names_every_missing_path_and_no_output(lab, home, options):
    (home.work / ".gpl.toml").write_text(f'worker_data = ["{lab[2].home}", "/usr"]\n')
    done = home("run", "--worker-data", "/absent", "--out", "model.txt", *options.split(), "--", "true", text=True)
    assert done.returncode == 125 and "/absent" in done.stderr
    assert not any(word in done.stderr for word in ("/usr", "--out", "--checkpoint")), done.stderr


def test_many_long_missing_paths_are_reported(home):
    done = home("run", *(f"--worker-data=/absent{n}{'/x' * 500}" for n in range(32)), "--", "true")
    assert done.returncode == 125 and b"cannot read /absent0" in done.stderr


def test_a_job_waits_for_a_drained_machine_that_may_have_its_data(lab, home):
    output(home("peers", "drain", "lab3"))
    try:
        job = output(home("submit", "--worker-data", lab[2].home, "--", "true"))
        eventually(lambda: b"which leaves lab3\n" in home("explain", job).stdout)
        assert "waiting for a peer with its data" in output(home("status"))
    finally:
        output(home("peers", "resume", "lab3"))
    output(home("wait", job))


def test_a_service_finds_data_that_appears_later(lab, home):
    late = lab[2].home / "late"
    assert home("serve", "--name", "late", "--worker-data", late, "--",
                "sh", "-c", f"touch {late}/found; sleep 600").returncode == 1
    late.mkdir()
    eventually((late / "found").exists)
    output(home("cancel", "late"))


def test_no_stage_fails_if_only_an_unsuitable_machine_has_the_directory(home):
    done = home("run", "--no-stage", "--label", "kind=server", "--", "true")
    assert done.returncode == 125 and b"the same path must exist" in done.stderr


def test_invalid_worker_data_is_refused(home):
    for words in (["relative"], ["/a=../b"], ["/a=b", "--no-stage"], ["/" + "x" * 1023], ["/a=b", "--data", "b"]):
        assert "worker" in usage_error(home("run", "--worker-data", *words, "--", "true"))


def test_the_callers_pythonpath_works_on_another_machine(home):
    directories = [home.work / "src", home.work / "built", home.base / "outside"]
    for directory in directories:
        directory.mkdir()
        (directory / f"in_{directory.name}.py").write_text("def f():\n    import in_src, in_built, in_outside\n")
    (home.work / ".gplignore").write_text("built\n")
    env, options = {"PYTHONPATH": ":".join(map(str, directories))}, ("--on", "lab2")
    output(home("run", *options, "--", "sh", "-c", "cd /; python3 -c 'import in_src; in_src.f()'", env=env))
    output(home("call", *options, "in_src:f", env=env))


def test_the_peers_of_a_project_apply_to_every_command(home):
    (home.work / ".gpl.toml").write_text('peers = ["ssh://"]\n')
    assert "--trust-project" in usage_error(home("status"))
    output(home("status", env={"GPL_NO_DEFAULT": "peers"}))
    output(home("run", "--trust-project"))
    assert home("status").stderr == home("status", "--peers", "ssh://").stderr != b""
    output(home("run", "--no-default", "peers", "--", "true"))
