"""Runs the examples of the README and docs/ (scripts/recipes/*, each in an empty directory) and the demo recording."""
import re
from xml.etree import ElementTree

import pytest
from capabilities import needs
from conftest import ROOT
from empty_servers import provide

RECIPES = sorted((ROOT / "scripts" / "recipes").iterdir())


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda path: path.name)
def test_recipe(run, recipe):
    provide(run.bin, sbatch="exit 1")  # Slurm's own would search DNS for a site, or prevent a private queue.
    done = run.command(recipe)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")


@needs("virtual_network", "pid_namespace", "other_users")
def test_the_recording_shows_a_job_on_the_second_machine_and_the_best_run_of_a_sweep(run):
    image = run.work / "demo.svg"
    done = run.command(ROOT / "scripts" / "record-demo", "--gpl", run.gpl, "--output", image, text=True)
    assert done.returncode == 0, done.stderr
    lines = ["".join(text.itertext()) for text in ElementTree.parse(image).findall("{*}text")]
    assert "lab1$ gpl status" in lines and any(re.match(r"1 +succeeded .* lab2 ", line) for line in lines)
    assert any(re.match(r"2\.2 +0\.1 +3 +0\.3302 ", line) for line in lines)
    assert any("2_lr=0.1/out/model.json" in line for line in lines)
