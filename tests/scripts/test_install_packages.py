"""scripts/install-packages, with a stand-in for apt-get and private copies of the directories that it changes."""
import pathlib
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts" / "install-packages"

APT_GET = """#!/bin/sh
[ "$1" != update ] || exit 0
/usr/sbin/policy-rc.d || [ $? = 101 ] || exit 9
ln -s /lib/systemd/system/new.service /etc/systemd/system/multi-user.target.wants/
ln -s /lib/systemd/system/new.service /etc/systemd/system/alias.service
ln -s /dev/null /etc/systemd/system/masked.service
ln -s ../init.d/new /etc/rc2.d/S01new
mv /etc/rc2.d/S01old /etc/rc2.d/S02old
exit {status}
"""

MACHINE = """
for directory in /etc /run /usr/sbin; do mount -t tmpfs none $directory; done
mkdir -p /etc/systemd/system/multi-user.target.wants /etc/rc2.d
ln -s /lib/systemd/system/old.service /etc/systemd/system/multi-user.target.wants/
ln -s ../init.d/old /etc/rc2.d/S01old
"$0" new >&2 || echo failed
find /etc /usr/sbin ! -type d -printf '%f\\n' | sort
"""


@pytest.mark.parametrize("status", [0, 100])
def test_only_the_services_that_were_enabled_before_stay_enabled(tmp_path, status):
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode != 0:
        pytest.skip("needs user namespaces")
    (tmp_path / "apt-get").write_text(APT_GET.format(status=status))
    (tmp_path / "apt-get").chmod(0o755)
    done = subprocess.run(["unshare", "-rm", "sh", "-ec", MACHINE, SCRIPT], capture_output=True, text=True, check=True,
                          env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    assert done.stdout.split() == ["failed"] * (status != 0) + ["K01new", "S02old", "masked.service", "old.service"]
    assert "these services stay disabled: new." in done.stderr


def test_two_installations_take_turns(tmp_path):
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode != 0:
        pytest.skip("needs user namespaces")
    (tmp_path / "apt-get").write_text("#!/bin/sh -e\nmkdir /run/busy\nsleep 0.3\nrmdir /run/busy\n")
    (tmp_path / "apt-get").chmod(0o755)
    both = ('for directory in /etc /run /usr/sbin; do mount -t tmpfs none $directory; done\n'
            '"$0" first & "$0" second; wait $!')
    done = subprocess.run(["unshare", "-rm", "sh", "-ec", both, SCRIPT], capture_output=True, text=True, check=False,
                          env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
