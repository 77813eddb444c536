"""Real programs complete their work across interruptions and repairs."""
import re
import subprocess

import pytest
from cluster import Cluster
from conftest import eventually
from continuity import one_worker, shell, write
from members import ok

node = pytest.fixture(one_worker)

WATER = {
    "topol.top": '#include "oplsaa.ff/forcefield.itp"\n#include "oplsaa.ff/spc.itp"\n'
                 '[ system ]\nwater\n[ molecules ]\n',
    "md.mdp": "dt = 0.002\nnsteps = -1\nnstxout = 100\nnstenergy = 100\nrcoulomb = 0.8\nrvdw = 0.8\n"
              "coulombtype = reaction-field\ntcoupl = v-rescale\ntc-grps = system\ntau-t = 0.1\nref-t = 300\n",
}
# The first attempt runs until it is stopped, and the second one for 1,000 more steps.
MDRUN = shell("exec gmx mdrun -nt 1 -deffnm md -cpi -cpt 0.05 $([ $GPL_ATTEMPT = 1 ] || echo -nsteps 1000)")
SCENE = """import bpy
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 16
"""


def here(node, command):
    return subprocess.run(command, shell=True, cwd=node.place.work, check=True, capture_output=True, text=True).stdout


@pytest.mark.parametrize("options", ["--time-limit 10s --retries 1", "--preemptible", "--on-loss retry"])
def test_gromacs_in_its_usual_layout_leaves_a_complete_trajectory(gpl, run, options):
    with Cluster(gpl, run.base, 3, ["cpus = 1"] * 3) as cluster:
        home = cluster.nodes[0]
        write(home, WATER)
        here(home,
             "gmx solvate -cs spc216 -box 1.9 -o conf.gro -p topol.top && gmx grompp -f md.mdp -o md.tpr -maxwarn 2")
        job = home.submit("--checkpoint", ".", "--checkpoint-every", "2s", "--out", "md.*", "--exclude", home.name,
                          *options.split(), *MDRUN)
        if "time-limit" not in options:
            eventually(lambda: re.search(r"saved .* ago", ok(home, "status", job)) and "md.cpt" in ok(home, "ls", job),
                       90)
            [worker] = (each for each in cluster.nodes if each.name in home.job(job)["where"])
            if "preemptible" in options:
                ok(home, "run", "--on", worker.name, "--", "true", timeout=90)
            else:
                worker.lose()
        ok(home, "attach", job, timeout=480)
        assert "Restarting from checkpoint" in (home.place.work / "md.log").read_text()
        steps = [int(step) for step in re.findall(r"step= *(\d+)", here(home, "gmx dump -f md.trr | grep step="))]
        assert steps == list(range(0, steps[-1] + 1, 100)) and steps[-1] > 1000


def test_blender_frames_that_failed_and_were_repaired_become_a_whole_film(node):
    write(node, {"scene.py": SCENE + "import os\nassert os.environ['GPL_GRID_FIRST'] == '3'\n"})
    frames = node.submit("--array", "1-6", "--chunk", "2", "--", "blender", "-b", "--python-exit-code", "1", "-P",
                         "scene.py",
                         "-o", "frames/#", "-s", "{first}", "-e", "{last}", "-a")
    film = node.submit("--after", frames, "--data", f"{frames}:frames", "--out", "film.avi", "--", "ffmpeg",
                       "-pattern_type", "glob", "-i", "frames/*.png", "film.avi")
    assert node("wait", frames, film, timeout=240).returncode != 0
    write(node, {"scene.py": SCENE})
    ok(node, "attach", ok(node, "rerun", "--failed", frames, film).split()[-1], timeout=240)
    ok(node, "run", "--each-file", "*.avi", "--out", "out/{stem}.mp4", "--", "ffmpeg", "-i", "{}", "out/{stem}.mp4")
    assert here(node,
                "ffprobe -count_frames -show_entries stream=nb_read_frames -of csv=p=0 out/film.mp4").strip() == "6"
