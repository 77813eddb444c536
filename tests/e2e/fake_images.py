"""Stand-in containers with a root of their own. It has /marker, the host's programs, and the requested mounts."""
import pathlib
import shlex

APPTAINER = f"""#!/usr/bin/python3 -B
import os, sys
sys.path.append({str(pathlib.Path(__file__).parent)!r})
from fake_images import in_new_root
if "--pwd" in sys.argv:
    image = sys.argv.index("docker://tools")
    variables = dict((name[13:], value) for name, value in os.environ.items() if name.startswith("APPTAINERENV_"))
    command = in_new_root(sys.argv[:image], sys.argv[image + 1:])
    os.execve(command[0], command, dict(variables, PATH="/usr/bin:/bin"))
"""


def in_new_root(options, command):
    """Wraps a command. `options` are those of the runtime."""
    mounts = [[field.split("=")[1] for field in each.split(",")[1:3]] for each in options if each.startswith("--mount")]
    script = ["mount -t tmpfs none /mnt", "mkdir /mnt/tmp", "echo inside > /mnt/marker", "touch /mnt/.gpl-init"]
    for name in ("/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sys", "/usr"):
        script.append(f"[ ! -e {name} ] || mount --mkdir --rbind {name} /mnt{name}")
    script += [shlex.join(["mount", "--mkdir", "--rbind", source, "/mnt" + target]) for source, target in mounts]
    script.append('exec unshare --root=/mnt --wd="$PWD" "$@"')
    return ["/usr/bin/unshare", "--mount", "sh", "-ec", "\n".join(script), "sh", *command]


def install_apptainer(place):
    (place.bin / "apptainer").write_text(APPTAINER)
    (place.bin / "apptainer").chmod(0o755)
