"""The recorded states of all releases. They are imported, because one run of pytest cannot have both conftest files."""
from test_compatibility import *  # noqa: F401, F403
