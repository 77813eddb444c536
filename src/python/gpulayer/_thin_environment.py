"""Turns a job's thin virtual environment into the real one, while Python starts.

gpl writes this file there as _gpl_environment.py, and a .pth file imports it. See src/attempt/thin_environment.h.
"""
import os
import site
import sys

executable: str = sys.executable


def _switch(thin: str) -> None:
    real = os.readlink(os.path.join(thin, "original"))
    # Programs store these paths, and the thin environment ends with the job.
    sys.prefix = sys.exec_prefix = real
    sys.executable = os.path.join(real, "bin", os.path.basename(executable))
    if vars(sys).get("_base_executable") == executable:  # Before Python 3.11. A new venv links to it.
        vars(sys)["_base_executable"] = sys.executable
    site.PREFIXES[:] = [real if prefix == thin else prefix for prefix in site.PREFIXES]
    sys.path[:] = [path for path in sys.path if path != os.path.dirname(__file__)]
    if os.path.exists(os.path.join(real, "pyvenv.cfg")):
        site.addsitepackages(set(sys.path), [real])
    # Python imports sitecustomize from there, once it has read all .pth files.
    sys.path.insert(0, os.readlink(os.path.join(thin, "hook")))


if __name__ == "_gpl_environment":
    _switch(sys.prefix)
