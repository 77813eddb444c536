"""gpl dev --sync passes the upload gate."""
from conftest import eventually
from members import ok
from sessions import Session, new_project, session_site, sh


def test_syncing_pauses_when_a_staged_path_becomes_a_tracked_link(gpl):
    with session_site(gpl) as (laptop, *_):
        new_project(laptop, "git init -q; echo old > extra; echo private > ~/private; echo mine > ~/mine;"
                            "ln -s ~/mine typed; git add .")
        with Session(laptop, "--stage", "extra", "--stage", "typed") as session:
            sh(laptop, "ln -sf ~/private extra; git add .")
            with session.syncing() as expect:
                expect("--trust-project")
                assert session("cat extra typed") == "old\nmine"
                assert b"mine" not in laptop("run", "--trust-project").stderr
                eventually(lambda: ok(laptop, "exec", session.job, "cat", "extra") == "private")
