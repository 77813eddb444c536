"""Helpers for the tests of members."""


def ok(machine, *words, **options):
    done = machine(*words, **options)
    assert done.returncode == 0, f"{getattr(machine, 'name', 'here')}: gpl {words}: {done.stderr.decode()}"
    return done.stdout.decode().strip()


def refused(machine, *words, code=1, **options):
    """Returns the message."""
    done = machine(*words, **options)
    assert done.returncode == code, f"{machine.name}: gpl {words}: {done.returncode}: {done.stderr.decode()}"
    return done.stderr.decode()


def admit(admin, device, name, role="user", *options):
    """Returns the ticket that `device` has used."""
    ticket = ok(admin, "invite", name, "--role", role, *options).encode()
    ok(device, "join", input=ticket)
    return ticket


def listed(machine, *options):
    return [(row["name"], row["kind"], row["role"], row["state"])
            for row in machine.told("members", *options)["members"]]


def history(machine):
    return [(event["by"], event["action"], event["subject"])
            for event in machine.told("members", "--history")["events"]]
