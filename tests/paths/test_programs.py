"""Real programs that store or derive paths give the same results as at home."""
import os

import pytest
from PIL import Image
from project_lab import Shell, job, project_lab

SCENE = """import bpy, sys
bpy.data.objects.remove(bpy.data.objects["Cube"])
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 8
tree = scene.world.node_tree
texture = tree.nodes.new("ShaderNodeTexEnvironment")
texture.image = bpy.data.images.load(sys.argv[-2] + "/../sky.png")
texture.image.filepath_raw = sys.argv[-1]
tree.links.new(texture.outputs[0], tree.nodes["Background"].inputs[0])
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-2] + "/scene.blend", compress=True, relative_remap=False)
"""

CMAKE_PROJECT = {
    "CMakeLists.txt": "cmake_minimum_required(VERSION 3.16)\nproject(p C)\nadd_library(value SHARED value.c)\n"
                      "add_executable(show show.c)\ntarget_link_libraries(show value)",
    "value.c": 'const char* value(void) { return "stale"; }',
    "show.c": "#include <stdio.h>\nconst char* value(void);\nint main(void) { puts(value()); }",
    ".gitignore": "build",
}

# The best epoch precedes the interruption.
TRAIN = """import lightning, os, torch
class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(1, 1)
    def training_step(self, batch):
        self.log("score", [3.0, 1.0, 2.0, 4.0][self.current_epoch])
        return self.layer(batch).sum()
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)
last = "ckpt/last.ckpt" if os.path.exists("ckpt/last.ckpt") else None
saver = lightning.pytorch.callbacks.ModelCheckpoint("ckpt", "{epoch}", monitor="score", save_top_k=2, save_last=True)
trainer = lightning.Trainer(max_epochs=4 if last else 2, callbacks=[saver], accelerator="cpu", logger=False,
                            enable_progress_bar=False, enable_model_summary=False)
trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(1, 1)), ckpt_path=last)
print(os.path.relpath(saver.best_model_path), *sorted(os.listdir("ckpt")))
"""

MEMBER = """[build-system]
requires = ["uv_build"]
build-backend = "uv_build"
[project]
version = "1"
requires-python = ">=3.9"
"""
WORKSPACE = {
    ".gitignore": ".venv\n__pycache__",
    "pyproject.toml": '[tool.uv]\nworkspace.members = ["packages/*"]\nsources.core.workspace = true',
    "packages/core/pyproject.toml": MEMBER + 'name = "core"',
    "packages/core/src/core/__init__.py": "",
    "packages/app/pyproject.toml": MEMBER + 'name = "app"\ndependencies = ["core"]',
    "packages/app/src/app/__init__.py": "",
    "packages/app/main.py": "import app, core, os\nprint(core.value, os.path.relpath(os.path.realpath(core.__file__)))",
}


@pytest.fixture(scope="module")
def lab(gpl):
    """Every machine has the conda environment at /mnt, because ordinary users may not reach its real path."""
    with project_lab(gpl, "root", "user") as lab:
        for machine in lab.values():
            machine.as_root(f"mount --bind -o ro '{os.path.abspath(os.environ['GPL_STACKS_ENV'])}' /mnt")
            (machine.bin / "uv").write_text('#!/bin/sh\nUV_OFFLINE=1 UV_PYTHON=/usr/bin/python3 exec /mnt/bin/uv "$@"')
            (machine.bin / "uv").chmod(0o755)
        yield lab


@pytest.fixture
def sh(lab):
    return Shell(lab["laptop"].execute)


@pytest.mark.parametrize("texture, worker", [("//../sky.png", "user"), ("{}/sky.png", "root"), ("{}/sky.png", "user")])
def test_blender_finds_its_texture(sh, texture, worker):
    Image.new("RGB", (4, 4), "green").save(f"{sh.top}/sky.png")
    sh.create().write({"scene.py": SCENE})
    render = "blender -b scene.blend -o //../frames/{}# -F PNG -f 1"
    sh(f"blender -b --python-exit-code 1 -P scene.py -- $PWD {texture.format(sh.top)}; {render.format('home')}")
    expected = Image.open(f"{sh.top}/frames/home1.png")
    red, green, *_ = expected.getpixel((4, 4))
    assert green > red
    sh(job(render.format("job"), f"--on {worker}"))
    assert Image.open(f"{sh.top}/frames/job1.png").tobytes() == expected.tobytes()


def test_a_cmake_program_loads_its_own_library(lab, sh):
    sh.write(CMAKE_PROJECT)
    stale = lab["laptop"].shared / "build"
    sh(f"commit; cmake -G Ninja -B build; cmake --build build; cp -r build {stale}")
    lab["user"].as_root(f"mkdir -p {sh.top}; cp -r {stale} {sh.top}")
    assert sh("sed -i s/stale/fresh/ value.c; cmake --build build >&2; build/show") == "fresh"
    for where in "--on root", "--on user", "--local":
        assert sh(f"gpl run {where} --data build -- build/show") == "fresh"


@pytest.mark.parametrize("first, second", [("--on user", "root"), ("--on root", "user")])
def test_lightning_keeps_its_best_and_last_checkpoints_on_another_machine(sh, first, second):
    sh.create().write({"train.py": TRAIN})
    sh(job("/mnt/bin/python train.py", f"--environment none --checkpoint ckpt {first}"))
    done = sh.finish(f"gpl rerun --resume --on {second} last")
    assert "--same-path" not in done.stderr
    assert done.stdout.split() == ["ckpt/epoch=1.ckpt", "epoch=1.ckpt", "epoch=2.ckpt", "last.ckpt"]


@pytest.mark.parametrize("command", ["-- uv run", "-- python3", "--environment ../../uv.lock -- python3"])
def test_a_member_of_a_uv_workspace_imports_its_sibling(sh, command):
    sh.write(WORKSPACE)
    sh.create("uv sync --all-packages; commit; put packages/core/src/core/__init__.py 'value = 7'", "packages/app")
    expected = sh("uv run main.py")
    assert sh(f"gpl run --on user {command} main.py") == expected
