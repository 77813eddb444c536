"""The package on a stock system."""
from machine import poll


def test_a_user_who_logs_in_runs_a_job_under_an_account_of_its_own(guest):
    assert guest.login("mkdir -p work && cd work && gpl run -- id -un", "alice").stdout.startswith("gpl-")


def test_a_queued_job_survives_a_power_cut(guest):
    job = guest.submit_held("-- echo survived", "alice")
    guest.power_cut()
    guest.await_worker()
    guest.run(f"gpl release {job} && gpl wait {job}", "alice")
    assert guest.out(f"gpl logs {job}", "alice") == "survived\n"


def test_a_job_that_writes_to_nfs_continues_after_a_pause_of_the_server(guest):
    exported = guest.mount_nfs("/srv/nfs")
    with guest.nfs_paused():
        job = guest.out("mkdir -p work && cd work && gpl submit -- sh -c 'echo started; echo data >/srv/nfs/file'",
                        "alice").strip()
        poll(lambda: guest.out(f"gpl logs {job}", check=False) == "started\n", "the job to start")
        assert not guest.succeeds(f"test -e {exported}/file")
    guest.run(f"gpl wait {job}")
    assert guest.out(f"cat {exported}/file") == "data\n"
