"""Creates the private layer of a `gpl dev` session: a virtual environment that also sees the job's packages.

The job's interpreter runs this file as a script, with the layer's path as its argument.
"""
import glob
import os
import shlex
import site
import sys
import sysconfig
import venv
from pathlib import Path

# An environment that uv has built lacks pip, and Debian's Python may lack ensurepip.
PIP = """if {python} -c 'import pip' 2>/dev/null || {python} -m ensurepip >/dev/null 2>&1; then
  exec {python} -m pip "$@"
fi
command -v uv >/dev/null && exec uv pip "$@"
echo "gpl: this machine has neither pip nor uv. Add pip to the job's environment" >&2
exit 127"""


def write_script(path: Path, text: str) -> None:
    path.write_bytes(os.fsencode(f"#!/bin/sh\n{text}\n"))
    path.chmod(0o755)


def is_python_script(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            first, second = file.readline(4096), file.readline(4096)
    except OSError:
        return False
    # Installers use the second form if the interpreter's path does not fit a #! line.
    return first.startswith(b"#!") and (b"python" in first or second.startswith(b"'''exec'"))


def make_layer(layer: Path) -> None:
    venv.create(layer, symlinks=True)
    known = {*site.getsitepackages(), site.getusersitepackages()}
    lines = [f"import site; site.addsitedir({path!a})\n" for path in sys.path if path in known]
    # The name sorts last, so that editable installs in the layer come before the job's packages.
    (next(layer.glob("lib/*/site-packages")) / "~gpl_job.pth").write_text("".join(lines))
    python = shlex.quote(str(layer / "bin/python"))
    for name in ("pip", "pip3"):
        write_script(layer / "bin" / name, PIP.format(python=python))
    # Programs such as torchrun and pytest name the job's interpreter, which does not see the layer.
    for script in glob.glob(glob.escape(sysconfig.get_path("scripts")) + "/*"):
        wrapper = layer / "bin" / os.path.basename(script)
        if not os.path.lexists(wrapper) and is_python_script(script):
            write_script(wrapper, f'exec {python} {shlex.quote(script)} "$@"')


if __name__ == "__main__":
    make_layer(Path(sys.argv[1]))
