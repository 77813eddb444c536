"""gpl dev --sync from a subdirectory of a git project."""
import pytest
from members import ok
from sessions import Session, new_project, session_site, sh

COMMIT = "git -c user.name=a -c user.email=a@localhost commit -qam"
STATE = "git log --format=%H; git status -sb; git describe --tags --always"


@pytest.fixture(scope="module")
def site(gpl):
    with session_site(gpl) as hosts:
        yield hosts


@pytest.fixture
def laptop(site):
    new_project(site[0], f"git init -q; mkdir sub; echo first | tee config old sub/train; git add .; {COMMIT} first")
    site[0].work /= "sub"
    return site[0]


def test_files_and_commits_of_the_whole_project_reach_the_session(laptop):
    with Session(laptop) as session, session.syncing() as expect:
        sh(laptop, f"echo fixed | tee train ../config; rm ../old; {COMMIT} fix")
        expect("git in the session is now at")
        assert session(f"echo debug >> train; git restore train; cat train; {STATE}") == "fixed\n" + sh(laptop, STATE)
        session("echo edited > ../config")
        ok(laptop, "get", session.job)
        assert sh(laptop, "cat train ../config") == "fixed\nedited"
        assert "gpl-parent" not in (laptop.base / "sync.log").read_text()


def test_a_later_sync_catches_up_and_keeps_the_sessions_commit(laptop):
    with Session(laptop) as session:
        own = session(f"echo mine > train; {COMMIT} mine; git rev-parse HEAD")
        sh(laptop, f"for n in 2 3; do echo $n > ../config; {COMMIT} $n; done; git tag v1")
        with session.syncing() as expect:
            expect(f"on the branch gpl-session-{own[:8]}")
            expect("is now at")
            sh(laptop, "git checkout -qb topic")
            expect("on topic")
        assert session(f"git rev-parse gpl-session-{own[:8]}; cat train") == own + "\nmine"
        assert session("git restore train; " + STATE) == sh(laptop, STATE)
