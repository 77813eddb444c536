"""Makes the fixtures and helper modules of the end-to-end tests available here."""
import pathlib
import runpy
import sys

E2E = pathlib.Path(__file__).resolve().parents[1] / "e2e"
sys.path += [str(E2E), str(E2E.with_name("guest"))]
# Both files are the module `conftest`, which the helpers import from, so this one takes on the other's names.
globals().update({name: value for name, value in runpy.run_path(str(E2E / "conftest.py")).items()
                  if not name.startswith("__")})
