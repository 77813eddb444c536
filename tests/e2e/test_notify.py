"""--notify runs a command when a job ends."""
import json

import services
from conftest import eventually
from gates import Gate
from members import admit, ok, refused


def received(path):
    eventually(lambda: path.exists() and path.read_text().endswith("\n"), 30, "the notification")
    return json.loads(path.read_text())


def test_a_notification_gets_the_json_without_a_client_or_a_free_cpu(gpl):
    with services.lab(gpl, 1) as (laptop, worker):
        admit(worker, laptop, "bob")
        gate, inbox = Gate(laptop), laptop.base / "inbox"
        (laptop.work / "notify.sh").write_text('cat >> "$INBOX"\n')
        job = ok(laptop, "submit", "--cpus", "2", "--env", f"INBOX={inbox}", "--notify", "sh notify.sh", "--",
                 "sh", "-c", f"{gate.wait}; exit 3")
        blocker = ok(laptop, "submit", "--cpus", "2", "--priority", "9", "--", "sleep", "600")
        eventually(lambda: services.status(laptop, job)["state"] == "running")
        worker.stop()
        gate.open()
        worker.work_on()
        message = received(inbox)
        status = services.status(laptop, job)
        del status["used"], status["provenance"], status["grid"], status["task_rows"]
        assert message == {"schema": 1, **status} and message["exit_status"] == 3
        ok(laptop, "wait", f"notify-{job}")
        notification = services.status(laptop, f"notify-{job}")
        assert (notification["user"], notification["notifies"], notification["notify"]) == ("bob", int(job), None)
        assert services.status(laptop, "last")["job"] == int(blocker)

        eventually(lambda: services.status(laptop, blocker)["state"] == "running")
        default = laptop.base / "default"
        laptop.write_config(f'notify = "cat >> {default}"\n')
        ok(laptop, "cancel", ok(laptop, "submit", "--notify", "", "--", "true"))
        array = ok(laptop, "submit", "--array", "1-50", "--", "true")
        ok(laptop, "cancel", array)
        assert (received(default)["job"], received(default)["cancelled"]) == (int(array), 50)
        assert "at most 4096 bytes" in refused(laptop, "submit", "--notify", "x" * 4097, "--", "true", code=2)
        last = ok(laptop, "submit", "--", "true")
        ok(worker, "revoke", "bob")
        ok(worker, "cancel", last)
        assert b"no job is named" in worker("status", "--everyone", f"notify-{last}").stderr
        admit(worker, laptop, "bob")
        ok(laptop, "submit", "--", "true")
        ok(worker, "leave", "--end-jobs", timeout=20)


def test_a_notification_moves_to_another_machine_if_its_own_is_draining(gpl):
    with services.lab(gpl, 2) as (laptop, one, _):
        ok(one, "peers", "drain")
        job = ok(laptop, "submit", "--on", "lab1", "--notify", "hostname", "--", "true")
        ok(laptop, "cancel", job)
        assert ok(laptop, "logs", "-f", f"notify-{job}") == "lab2"


def test_a_plain_run_ignores_the_default_and_the_option_needs_no_cluster(run):
    inbox = run.base / "inbox"
    run.write_config(f'notify = "cat >> {inbox}"\n')
    ok(run, "run", "--", "true")
    ok(run, "run", "--notify", f"cat >> {inbox}", "--", "true")
    assert received(inbox)["job"] == 2
