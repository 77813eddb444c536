"""The manual's examples of programs other than Python, on workers that have none of the user's files."""
import os
import pathlib

import pytest
from locked_projects import site, write_files

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENVIRONMENTS = os.environ["GPL_PROGRAMS"]
PAGES = [ROOT / "docs" / name for name in ("environments.md", "rendering.md", "simulation.md")]
SCENE = """import bpy
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
bpy.ops.wm.save_as_mainfile(filepath=__import__("os").path.abspath("film.blend"))
"""


@pytest.fixture(scope="module")
def lab(gpl):
    with site(gpl, {}) as (laptop, lab1, lab2):
        for worker in (lab1, lab2):
            worker.bash(f"for name in llama r; do mount -t tmpfs none {ENVIRONMENTS}/$name; done", check=True)
        lab1.bash("for name in blender ffmpeg; do mount --bind /dev/null /usr/bin/$name; done", check=True)
        yield laptop


@pytest.fixture
def laptop(lab, request):
    lab.work = lab.base / request.node.name
    lab.work.mkdir()
    return lab


def shell(machine, script):
    done = machine.bash(script, text=True, timeout=600)
    assert done.returncode == 0, done.stderr
    return done.stdout


def example(word):
    [line] = [line for page in PAGES for line in page.read_text().splitlines()
              if line.startswith("gpl ") and word in line]
    return line


def activate(name):
    return f"export CONDA_PREFIX={ENVIRONMENTS}/{name} PATH={ENVIRONMENTS}/{name}/bin:$PATH; "


def test_llama_cpp_generates_the_same_text_as_at_home(laptop):
    shell(laptop, f"mkdir ~/models; {ENVIRONMENTS}/gguf/bin/python {ROOT}/tests/servers/programs/make_model.py "
                  "~/models/model.gguf")
    at_home = shell(laptop, activate("llama") + "cd ~/models; " + example("llama").partition(" -- ")[2])
    assert "hello" in at_home and shell(laptop, activate("llama") + example("llama")) == at_home


def test_r_fits_a_model(laptop):
    write_files(laptop.work, {"summary.R": 'write.csv(round(coef(lm(dist ~ speed, cars)), 2), "summary.csv")'})
    shell(laptop, activate("r") + example("Rscript"))
    assert '"speed",3.93' in (laptop.work / "summary.csv").read_text()


def test_blender_and_ffmpeg_run_on_the_worker_that_has_them(laptop):
    write_files(laptop.work, {"scene.py": SCENE, "encode.sh": "ffmpeg -i frames/%04d.png film.mp4"})
    shell(laptop, f"blender -b -P scene.py && {example('blender')} && {example('ffmpeg')}")
    assert shell(laptop, "ffprobe -show_entries stream=nb_frames -of csv film.mp4") == "stream,4\n"


def test_a_compiled_program_returns_its_file(laptop):
    write_files(laptop.work, {".gitignore": "build",
                              "main.cc": '#include <fstream>\nint main() { std::ofstream("orbit.txt") << 42; }'})
    assert shell(laptop, f"mkdir build; g++ main.cc -o build/simulate && {example('simulate')}; cat orbit.txt") == "42"
