"""Collects the differential test in this stage, which raises PATH_SEEDS."""
import pytest

pytest.register_assert_rewrite("test_like_at_home")
from test_like_at_home import *  # noqa: E402,F401,F403
