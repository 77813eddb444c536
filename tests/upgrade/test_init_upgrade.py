"""A laptop manages two servers that gpl 0.3.0 has set up, through real sshds."""
import pytest
from conftest import eventually
from empty_servers import ALL, empty_servers, files_of_gpl, give_program, init, switch_off, switch_on
from members import ok, refused
from test_rolling import RELEASES, old  # noqa: F401


@pytest.fixture
def release():
    return RELEASES[2]


def test_servers_are_upgraded_under_load_survive_a_loss_and_are_removed(gpl, old):  # noqa: F811
    with empty_servers(old, 2) as (laptop, lab1, lab2):
        laptop.settings.unlink()
        init(laptop, *ALL[:2])
        load = ok(laptop, "submit", "--array", "0-99", "--out", "r*", "--",
                  "sh", "-c", "sleep 0.2; echo $GPL_TASK_ID > r$GPL_TASK_ID")
        give_program(laptop, gpl)
        assert "lab1 and lab2 run gpl 0.3.0. 'gpl init --upgrade'" in init(laptop)
        assert "Run 'gpl init --upgrade' first" in init(laptop, "--remove", code=1)
        assert init(laptop, "--upgrade").count("upgraded lab") == 2
        assert "is gpl 0.3.0, which is older" in init(laptop, "--upgrade", "--binary", shared(laptop, old), code=1)
        ok(laptop, "wait", load, timeout=120)
        ok(laptop, "get", load)
        assert sorted(int(each.read_text()) for each in laptop.work.glob("r*")) == list(range(100))

        eventually(lambda: "on two machines" in ok(laptop, "status"), 30)
        lost, survivor = (lab1, lab2) if "leader lab1" in ok(laptop, "status") else (lab2, lab1)
        switch_off(lost)
        eventually(lambda: f"{lost.name} is unreachable. Start it, or run" in ok(laptop, "status"), 30)
        refused(laptop, "peers", "recover", code=0)
        assert ok(laptop, "run", "--", "hostname") == survivor.name

        switch_on(lost)
        laptop("status", "--peers", f"ssh://{lost.name}")  # This ends the connection that the old sshd has left.
        init(laptop, "--remove", timeout=120)
        assert files_of_gpl(survivor) == files_of_gpl(lost) == []
        assert laptop.settings.read_text().startswith("# peers")


def shared(laptop, binary):
    """Returns a copy that the laptop's user can read."""
    copy = laptop.home / "older"
    laptop.command("cp", binary, copy, check=True)
    return copy
