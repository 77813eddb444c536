"""The fixtures hide the machine's container runtimes."""
import json


def test_a_test_sees_no_runtime_that_it_has_not_installed(run):
    assert json.loads(run("devices", "--json").stdout)["host"]["container_runtimes"] == []
