"""A repository uploads nothing from outside itself without permission."""
import shutil

import pytest
from capabilities import require
from locked_projects import FAKE_UV, PROJECT, site, succeeds, write_files
from namespaces import needs_namespaces
from pythons import MINOR, Venv

pytestmark = needs_namespaces
DRY_RUN = ("run", "--dry-run", "--", "true")


@pytest.fixture(scope="module")
def lab(gpl):
    with site(gpl, {"uv": FAKE_UV}) as all_machines:
        yield all_machines


@pytest.fixture
def laptop(lab, tmp_path):
    machine = lab[0]
    machine.work = machine.base / tmp_path.name / "clone"
    machine.private = machine.work.parent / "private"
    write_files(machine.work.parent, {"clone/README": "", "private/notes": "MARKER"})
    return machine


def track(laptop, *paths):
    for arguments in (["init", "-q"], ["add", "-f", *paths]):
        assert laptop.command("git", *arguments).returncode == 0


def needs_permission(laptop, *arguments, code=2):
    done = laptop(*arguments, text=True)
    assert done.returncode == code and str(laptop.private) in done.stderr, done.stderr
    assert "--trust-project" in done.stderr


def make_environment(laptop, route):
    private = laptop.private
    if route in ("venv link", "pixi link"):
        Venv(private).install("secret", "1")
        if route == "pixi link":
            write_files(laptop.work, {"pixi.toml": "", ".pixi/envs/other": ""})
        return (laptop.work / (".venv" if route == "venv link" else ".pixi/envs/default")).symlink_to(private)
    venv = Venv(laptop.work / ("env" if route == "default" else ".venv")).install("own", "1")
    if route in ("link", "default"):
        (venv.site / "pkg").symlink_to(private)
    if route == "default":
        (laptop.work / ".gpl.toml").write_text("environment = 'env'")
    if route == "script":
        (private / "tool").write_text("#!/opt/bin/python\nMARKER\n")
        (venv.root / "bin/tool").symlink_to(private / "tool")
    if route == "pth":
        (venv.site / "a.pth").write_text(f"{private}\n")
    if route == "editable":
        venv.install_editable("thing", private, {})
    if route == "site link":
        shutil.rmtree(venv.site)
        venv.site.symlink_to(private)
    if route in ("interpreter", "system packages"):
        base = private / ("cpython-3-linux-gnu" if route == "interpreter" else "base")
        write_files(base, {"bin/a": "", f"lib/python{MINOR}/site-packages/a.py": ""})
        (venv.root / "pyvenv.cfg").write_text(
            f"home = {base}/bin\ninclude-system-site-packages = {route != 'interpreter'}\n")


@pytest.mark.parametrize("route", ["link", "default", "script", "pth", "editable", "site link", "interpreter",
                                   "system packages", "venv link", "pixi link"])
def test_an_environment_that_leaves_the_project_needs_permission_only_if_tracked(laptop, route):
    make_environment(laptop, route)
    track(laptop, "README")
    succeeds(laptop, *DRY_RUN)
    track(laptop, ".")
    needs_permission(laptop, *DRY_RUN)
    assert str(laptop.private) in succeeds(laptop, "run", "--trust-project").stderr
    succeeds(laptop, *DRY_RUN)


def test_every_command_passes_the_gate(laptop):
    make_environment(laptop, "link")
    write_files(laptop.work, {"job.sbatch": "#!/bin/sh\ntrue\n"})
    track(laptop, ".")
    for command in ("run -- true", "submit -- true", "serve --detach --name web -- true", "call os:getpid",
                    "submit job.sbatch"):
        needs_permission(laptop, *command.split())
    done = laptop.command(str(laptop.work / ".venv/bin/python"), "-B", "-c",
                          "import gpulayer; gpulayer.function(int).remote()",
                          env={"PYTHONPATH": succeeds(laptop, "python", "--path").stdout.strip()})
    assert b"--trust-project" in done.stderr


def test_a_permission_after_a_refusal_covers_only_the_listed_paths(laptop):
    make_environment(laptop, "pth")
    track(laptop, ".")
    needs_permission(laptop, *DRY_RUN)
    write_files(laptop.work.parent, {"private2/key": ""})
    (laptop.work / ".venv/share").symlink_to("../../private2")
    track(laptop, ".")
    assert "private2" not in succeeds(laptop, "run", "--trust-project").stderr
    needs_permission(laptop, *DRY_RUN)


def test_a_permission_can_come_first_and_covers_one_target(laptop):
    make_environment(laptop, "link")
    track(laptop, ".")
    succeeds(laptop, "run", "--trust-project")
    assert succeeds(laptop, "run", "--", "sh", "-c", "cat $VIRTUAL_ENV/lib/*/*/pkg/notes").stdout == "MARKER"
    write_files(laptop.work.parent, {"private2/key": ""})
    (laptop.work / ".venv/share").symlink_to("../../private2")
    track(laptop, ".")
    needs_permission(laptop, *DRY_RUN)


def test_the_users_editable_install_follows_no_metadata_or_link_of_a_repository(laptop):
    venv = Venv(laptop.work / ".venv").install_editable("thing", laptop.private, {})
    (venv.site / "thing-1.dist-info").rename(laptop.work / "thing-1.dist-info")
    (venv.site / "a.pth").write_text(f"{laptop.work}\n{laptop.work}/src\n")
    track(laptop, "thing-1.dist-info")
    assert succeeds(laptop, "run", "--", "sh", "-c", "find $VIRTUAL_ENV/ -name notes").stdout == ""
    (venv.site / "a.pth").write_text(f"{laptop.work}/src\n")
    (laptop.work / "src").symlink_to("../private")
    track(laptop, "src")
    needs_permission(laptop, *DRY_RUN)


def test_a_default_environment_cannot_leave_through_a_wrapper_script(laptop):
    Venv(laptop.private).install("secret", "1")
    write_files(laptop.work, {"py": f"#!/bin/sh\nexec {laptop.private}/bin/python3\n",
                              ".gpl.toml": "environment = 'py'"})
    succeeds(laptop, "run", "--environment", "./py", *DRY_RUN[1:])
    needs_permission(laptop, *DRY_RUN)


@pytest.mark.parametrize("link, target", [(".python-version", "../private"), (".python-version", "mine"),
                                          ("dep", "../private")])
def test_the_files_that_a_lock_file_adds_need_permission(laptop, link, target):
    dependency = '[[package]]\nname = "dep"\nversion = "1"\nsource = { directory = "dep" }\n' if link == "dep" else ""
    write_files(laptop.work, {**PROJECT, "uv.lock": PROJECT["uv.lock"] + dependency, "../private/pyproject.toml": ""})
    (laptop.work / "mine").symlink_to("../private")
    (laptop.work / link).symlink_to(target)
    track(laptop, link)
    command = ("run", "--environment", "uv.lock", *DRY_RUN[1:])
    needs_permission(laptop, *command)
    succeeds(laptop, "run", "--trust-project")
    succeeds(laptop, *command)


def test_an_activation_script_outside_the_project_needs_permission(laptop):
    Venv(laptop.work / ".pixi/envs/default")
    write_files(laptop.work, {"pixi.toml": "[activation]\nscripts = ['../private/notes']\n"})
    succeeds(laptop, *DRY_RUN)
    track(laptop, "pixi.toml")
    needs_permission(laptop, *DRY_RUN)


@pytest.mark.parametrize("options", [[], ["--data", "d", "--out", "d"]])
def test_a_rerun_does_not_follow_a_link_that_the_job_returned(laptop, options):
    write_files(laptop.work, {"d/a": "", ".gpl.toml": "" if options else "data = ['d']\nout = ['d']"})
    succeeds(laptop, "run", *options, "--", "ln", "-s", "../../private", "d/link")
    needs_permission(laptop, "rerun", "last", code=1)
    assert laptop("run", *options, "--", "true").returncode == 2
    succeeds(laptop, "run", "--trust-project")
    succeeds(laptop, "rerun", "last")


def test_a_job_cannot_add_a_directory_to_the_users_environment(laptop):
    packages = Venv(laptop.work / ".venv").site.relative_to(laptop.work)
    succeeds(laptop, "run", "--environment", "none", "--out", ".", "--", "sh", "-c",
             f"mkdir -p {packages}; echo {laptop.private} > {packages}/a.pth")
    needs_permission(laptop, *DRY_RUN)


def test_a_rerun_needs_the_permission_that_the_default_would_need(laptop):
    write_files(laptop.work, {"d/a": "", ".gpl.toml": "data = ['d']"})
    succeeds(laptop, "submit", "--", "true")
    (laptop.work / "d/link").symlink_to(laptop.private)
    needs_permission(laptop, "rerun", "last", code=1)


def test_typed_paths_need_no_permission_until_a_rerun_meets_a_new_tracked_link(laptop):
    (laptop.work / "d").mkdir()
    for link in ("d/link", "staged"):
        (laptop.work / link).symlink_to(laptop.private if link == "d/link" else laptop.private / "notes")
    track(laptop, ".")
    command = ("run", "--data", "d", "--data", "../private", "--stage", "staged", "--env", "PYTHONPATH=d/link", "--",
               "cat", "d/link/notes", "private/notes", "staged")
    (laptop.private / "more").touch()
    done = succeeds(laptop, *command)
    assert done.stdout == 3 * "MARKER" and "a link that git tracks uploads" in done.stderr
    # A checkout creates the same link again.
    (laptop.work / "d/link").unlink()
    (laptop.work / "d/link").symlink_to(laptop.private)
    assert "Only the link" not in succeeds(laptop, "rerun", "last").stderr
    (laptop.work / "d/pulled").symlink_to(laptop.private)
    track(laptop, ".")
    needs_permission(laptop, "rerun", "last", code=1)


def test_a_rerun_follows_the_link_to_a_typed_batch_script_until_its_target_changes(laptop):
    write_files(laptop.private, {name: "#!/bin/sh\n#SBATCH -c 1\n" for name in ("first", "second")})
    script = laptop.work / "job.sbatch"
    script.symlink_to(laptop.private / "first")
    track(laptop, ".")
    succeeds(laptop, "submit", "job.sbatch")
    succeeds(laptop, "rerun", "last")
    script.unlink()
    script.symlink_to(laptop.private / "second")
    needs_permission(laptop, "rerun", "last", code=1)


@pytest.mark.parametrize("route", ["pth", "venv link", "activation"])
def test_the_environment_of_a_superproject_needs_permission_only_if_tracked(laptop, route):
    top = laptop.work
    if route == "activation":
        Venv(top / ".pixi/envs/default")
        write_files(top, {"pixi.toml": "[activation]\nscripts = ['../private/notes']\n"})
    else:
        make_environment(laptop, route)
    write_files(top, {"pyproject.toml": "", "inner/README": ""})
    track(laptop, "README")
    laptop.work = top / "inner"
    track(laptop, "README")
    succeeds(laptop, *DRY_RUN)
    laptop.command("git", "-C", "..", "add", "-f", "pixi.toml" if route == "activation" else ".venv", check=True)
    needs_permission(laptop, *DRY_RUN)


def test_a_link_among_the_users_dotfiles_needs_no_permission(laptop):
    (laptop.home / "code").symlink_to(laptop.private)
    Venv(laptop.work / ".venv").install_editable("thing", laptop.home / "code", {})
    laptop.bash("cd; git init -q; git add code", check=True)
    try:
        succeeds(laptop, *DRY_RUN)
    finally:
        shutil.rmtree(laptop.home / ".git")


def test_the_users_environment_in_another_users_repository_needs_no_permission(laptop):
    require("other_users")
    make_environment(laptop, "pth")
    track(laptop, "README")
    laptop.command("chown", "-R", "5001", ".git", check=True)
    succeeds(laptop, *DRY_RUN)
    laptop.command("chown", "-R", "5001", ".venv/lib", check=True)
    needs_permission(laptop, *DRY_RUN)


def test_typed_data_may_replace_earlier_data(laptop):
    succeeds(laptop, "run", "--data", "README=set/notes", "--data", "../private=set", *DRY_RUN[1:])
