"""gpl get --follow beside gpl dev --sync."""
from conftest import eventually
from sessions import Session, new_project, session_site, sh
from test_following import arrives


def test_following_a_synced_session_gives_no_conflicts(gpl):
    with session_site(gpl) as (laptop, *_):
        new_project(laptop, "echo first > a; echo first > tracked")
        with Session(laptop) as session, session.syncing() as expect, laptop.start("get", "--follow", "dev") as get:
            try:
                session("(while :; do echo line | tee -a log tracked; sleep 0.01; done) >/dev/null 2>&1 &")
                sh(laptop, "echo second > a")
                expect("synced a")
                session("echo third > a")
                arrives(laptop.work / "a", b"third\n")
                eventually((laptop.work / "log").exists)
                eventually(lambda: (laptop.work / "log").stat().st_size > 1000)
                sh(laptop, "echo fourth > a")
                eventually(lambda: session("cat a") == "fourth")
            finally:
                get.kill()
        assert "not synced" not in (laptop.base / "sync.log").read_text()
        assert not list(laptop.work.glob("?*.gpl-*"))  # the kill may leave .gpl-part-job1
