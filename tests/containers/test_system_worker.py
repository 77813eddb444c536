"""Real apptainer under the system worker, which runs each owner's containers under a separate account."""
import contextlib
import os
import shlex
import subprocess

import pytest
from capabilities import require
from system_worker import private_system
from test_real_runtimes import make_root

# apptainer mounts an image with FUSE. udev opens /dev/fuse to all users, but a test machine may lack udev, so the
# private system gets a node of its own.
INSTALL_APPTAINER = """
for program in apptainer mksquashfs unsquashfs squashfuse_ll fuse-overlayfs; do
    ln -sf /usr/lib/conda/bin/$program /usr/local/bin
done
mknod -m 666 /run/fuse c 10 229
mount --bind /run/fuse /dev/fuse
chmod 755 image
apptainer --silent build /tmp/tools.sif image
"""


@contextlib.contextmanager
def new_system(gpl, directory):
    with private_system(directory, gpl) as system:
        system.output("install payload /usr/bin/gpl\nuseradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        yield system


@pytest.fixture(scope="module")
def system(gpl, tmp_path_factory):
    """ana is a local user. The login `laptop` has joined as the member carol."""
    require("fuse", "device_nodes", "user_namespace")
    image_root = tmp_path_factory.mktemp("image")
    make_root(image_root)
    with new_system(gpl, tmp_path_factory.mktemp("system")) as system:
        # The private system hides the home directories and /tmp, which hold both sources.
        for source, target in [(os.environ["GPL_CONTAINERS_ENV"], "usr/lib/conda"), (image_root, "root/image")]:
            subprocess.run(["cp", "-RT", source, f"/proc/{system.pid}/root/{target}"], check=True)
        system.output(INSTALL_APPTAINER)
        system.add_user("laptop", member=False)
        system.start_worker()
        system.output(f"echo {system.output('gpl invite carol').strip()} | gpl join", "laptop")
        yield system


def job(script, options=""):
    return f"gpl run --quiet {options} -- sh -c {shlex.quote(script)}"


def in_project(system, user, script):
    return system.output(f"cd $(mktemp -d -p ~); cp /tmp/tools.sif .; {script}", user)


@pytest.mark.parametrize("user", ["ana", "laptop"], ids=["local user", "member"])
def test_a_container_has_its_owners_account_files_and_results(system, user):
    account = in_project(system, user, job("id -u; id -un; echo $HOME; touch ~/kept"))
    assert account.split()[1].startswith("gpl-")
    script = "id -u; id -un; echo $HOME; rm ~/kept && touch $TMPDIR/file && cat /marker input > result"
    output = in_project(system, user, f"echo staged > input; {job(script, '--image tools.sif --out result')}\n"
                                      "cat result; stat -c %U result")
    assert output == f"{account}inside\nstaged\n{user}\n"


def test_the_refusal_without_apptainer_rules_out_podman(gpl, tmp_path):
    with new_system(gpl, tmp_path) as system:
        system.start_worker()
        code, _, err = system.run("cd $(mktemp -d -p ~); gpl run --image team/tools -- true", "ana")
        assert code == 125 and "apptainer" in err
        assert "podman" not in err or "the system worker cannot use podman" in " ".join(err.split())
