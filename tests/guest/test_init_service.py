"""gpl init against real systemd and logind. alice is the client, and bob's account is the server."""
from machine import poll

INIT = "gpl init ssh://bob@127.0.0.1 2>&1"
LISTENS = "ss -Hltn | grep -q 127.0.0.1:7460"


def test_the_reports_about_logout_and_reboot_are_true(guest):
    guest.run("systemctl disable --now gpl-worker; rm -rf /run/gpl")
    guest.put("/tmp/gpl.toml", 'mdns = false\nlisten = "127.0.0.1:7460"\n')
    key = guest.out("""umask 077; mkdir -p .ssh; [ -e .ssh/init ] || ssh-keygen -q -t ed25519 -N '' -f .ssh/init
        printf '%s\\n' 'IdentityFile ~/.ssh/init' 'StrictHostKeyChecking accept-new' 'ControlPath ~/.ssh/shared' \
            'ControlMaster auto' 'ControlPersist 20' >.ssh/config; cat .ssh/init.pub""", "alice")
    guest.run("install -D -m 600 /tmp/gpl.toml .config/gpl/gpl.toml", "bob")
    guest.run("cat >>/etc/ssh/guest_keys", stdin=key)
    # Without polkit, only root can enable lingering.
    guest.run("systemctl mask --runtime --now polkit")
    try:
        assert "survives logout. It does not start at boot" in guest.out(INIT, "alice")
    finally:
        guest.run("systemctl unmask --runtime polkit")
    poll(lambda: not guest.succeeds("test -e .ssh/shared", "alice"), "the logout")
    assert guest.succeeds(LISTENS)

    guest.run("gpl worker stop", "bob")
    assert "survives logout and reboot" in guest.out(INIT, "alice")
    guest.reboot()
    poll(lambda: guest.succeeds(LISTENS), "the worker")
    assert guest.out("gpl run -q -- id -un", "alice") == "bob\n"

    guest.run("gpl init --remove --force ssh://bob@127.0.0.1", "alice")
    assert not guest.succeeds(f"test -e /var/lib/systemd/linger/bob || {LISTENS}")
