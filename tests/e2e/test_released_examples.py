"""The documented examples of the last release work with the current binary."""
import subprocess

import pytest
from conftest import ROOT
from empty_servers import provide
from surface import intended_differences

LAST_RELEASE = "6d672863"
LISTING = subprocess.run(["git", "ls-tree", "--name-only", f"{LAST_RELEASE}:scripts/recipes"], cwd=ROOT,
                         capture_output=True, text=True, check=False)
if LISTING.returncode != 0:
    pytest.skip("needs the git history", allow_module_level=True)


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    tree = tmp_path_factory.mktemp("release")
    archive = subprocess.check_output(["git", "archive", LAST_RELEASE, "scripts/recipes", "docs/examples"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
    return tree


@pytest.mark.parametrize("name", LISTING.stdout.split())
def test_an_example_works_unless_the_changelog_says_why_not(run, release, name):
    provide(run.bin, sbatch="exit 1")  # Slurm's own would search DNS for a site, or prevent a private queue.
    done = run.command(release / "scripts" / "recipes" / name)
    run("cancel", "--local", "--wait", "all")  # An example need not wait for its last job.
    is_intended = f"example {LAST_RELEASE} {name}" in intended_differences()
    assert (done.returncode != 0) == is_intended, (done.stdout + done.stderr).decode(errors="replace")
