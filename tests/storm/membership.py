"""The workloads in which people and machines come and go. Temporary machines run the other workloads' jobs."""
import signal

from hosts import EVERYONE, Defect
from irreplaceable import collect_local_runs, leave_unmovable_file
from jobs import GPL_FAILED
from lab import wait_until


def member(round):
    """A person joins, runs a job, is denied the output of another person's job, and is revoked."""
    lab, device, admin = round.lab, round.lab.device, round.rng.choice(round.lab.peers)
    device.install(round.key)
    lab.admit(device, round.key, "user", admin)
    own = round.job("a", host=device, completes_round=False)
    foreign = round.job("b", host=lab.laptop, completes_round=False)
    are_submitted = own.submit() and foreign.submit()
    if are_submitted:
        [listed] = lab.status(device, own.number)["jobs"]
        if listed["user"] != round.key:
            raise Defect("wrong-owner", listed)
        was_calm = lab.is_calm
        logs = device.run("logs", foreign.number)
        is_unexplained = was_calm and lab.is_calm and b"permission denied" not in logs.error_output
        if logs.returncode == 0 or logs.output or is_unexplained:
            raise Defect("access-not-denied", logs)
    # A revocation whose response is lost has still happened, and cannot be repeated.
    wait_until(lambda: admin.run("revoke", round.key).returncode == 0
               or round.key.encode() not in lab.insist(admin, "members").output.split(), lambda: "gpl revoke fails")
    wait_until(lambda: (status := device.run("status")).returncode == GPL_FAILED
               and b"was revoked" in status.error_output, lambda: f"{round.key} still has access")
    if are_submitted:
        round.complete()


def _has_joined(host):
    wait_until(lambda: b"listening on" in host.peer.error_output or host.peer.poll() is not None, lambda: host.peer)
    return host.peer.poll() is None


def _remove(lab, host, admin):
    """Turns a machine off, and removes it as a dead one."""
    def is_gone():
        admin.run("peers", "forget", host.name)
        status = lab.status(admin)
        return status["leader"] and all(peer["peer"] != host.name for peer in status["peers"])
    with lab.history.event("off", host), lab.history.event("forget", host):
        with host.dropping([EVERYONE], [EVERYONE]):
            host.reboot()
        wait_until(is_gone, lambda: f"{host.name} cannot be forgotten: {admin.run('peers', 'forget', host.name)}")


def _was_used(round):
    return round.key in round.lab.history.ledger.read_text().split()


def _work(round):
    """Lets the round's machine run jobs. Their results are checked after it has gone."""
    lab = round.lab
    if lab.is_calm:
        job = round.job("a", worker=round.key, on_loss="wait", completes_round=False)
        wait_until(lambda: any(peer["peer"] == round.key and peer["cpus"] for peer in lab.status(job.host)["peers"]),
                   lambda: f"{round.key} is not listed")
        job.submit()
        job.host.run("wait", job.number)
    while not _was_used(round) and not lab.ending.wait(1):
        pass
    lab.ending.wait(round.rng.choice([2, 10, 25]))


def _complete_if_used(round):
    if _was_used(round):
        round.complete()


def guest(round):
    """A new machine joins with the key or a ticket, works for a while, drains and leaves."""
    lab, host, admin = round.lab, round.lab.guest, round.rng.choice(round.lab.peers)
    host.install(round.key)
    role = round.rng.choice([None, "admin", "worker"])
    if role:
        lab.admit(host, host.name, role, admin)
        host.start_peer()
    else:
        lab.give_key(host)
        host.start_peer(lab.join_option(host))
    if not _has_joined(host):
        raise Defect("cannot-join", host.peer)
    _work(round)
    if lab.is_calm or round.rng.random() < 0.5:
        leave_unmovable_file(round, host)
    with lab.history.event("drain", host):
        lab.insist(admin, "peers", "drain", host.name)
    with lab.history.event("leave", host):
        wait_until(lambda: host.peer.poll() is not None or host.run("leave").returncode == 0,
                   lambda: host.processes[-1])
        if host.peer.finish().returncode != 0:
            raise Defect("cannot-leave", host.peer)
    collect_local_runs(lab, host)
    _complete_if_used(round)


def ephemeral(round):
    """An ephemeral worker joins and works for a while. Then it hands back its jobs, or loses power."""
    lab, host, admin = round.lab, round.lab.spot, round.rng.choice(round.lab.peers)
    host.install(round.key)
    ticket = lab.insist(admin, "invite", host.name, "--role", "worker").output
    host.start_peer("--ephemeral", "--ticket-file", "-", stdin=ticket)
    if _has_joined(host):
        _work(round)
        if round.rng.random() < 0.25 and lab.report.completed[round.subject] and not lab.is_calm:
            _remove(lab, host, admin)
            return
        with lab.history.event("hand-back", host):
            host.peer.send_signal(signal.SIGTERM)
            host.peer.finish()
    if host.peer.returncode == 0:
        _complete_if_used(round)
        return
    is_excused = host.peer.returncode == 1 and lab.was_disturbed(host.peer.started)
    _remove(lab, host, admin)
    if not is_excused:
        raise Defect("peer-exited", host.peer)
