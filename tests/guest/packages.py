"""Makes the Debian packages that the guest installs."""
import os
import pathlib
import shutil
import subprocess
import tempfile

from image import CACHE, output

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE_COMMIT, RELEASE_VERSION = "6d672863", "0.4.0"


def package_binary(binary: pathlib.Path, share: pathlib.Path, version: str, deb: pathlib.Path) -> pathlib.Path:
    """Packages a binary that has no build directory, with the units and the maintainer scripts in `share`."""
    with tempfile.TemporaryDirectory() as name:
        tree = pathlib.Path(name)

        def add(source: pathlib.Path, directory: str) -> None:
            text = source.read_text()
            for key, value in dict(GPL_PROGRAM="/usr/bin/gpl", VERSION=version, ARCHITECTURE="amd64", SIZE="1").items():
                text = text.replace(f"@{key}@", value)
            target = tree / directory / source.name.removesuffix(".in")
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_text(text)
            target.chmod(0o755 if text.startswith("#!") else 0o644)

        for path in share.glob("debian/*"):
            add(path, "DEBIAN")
        for path in share.glob("systemd/*/*"):
            kind = path.parent.name
            add(path, f"usr/lib/{kind}" if kind.endswith(".d") else f"usr/lib/systemd/{kind}")
        (tree / "usr/bin").mkdir()
        shutil.copy(binary, tree / "usr/bin/gpl")
        output("chmod", "-R", "u=rwX,go=rX", tree)
        output("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, deb)
    return deb


def current_package(directory: pathlib.Path) -> pathlib.Path:
    """Returns $GPL_DEB, a package of $GPL_BINARY, or the package that scripts/package makes of build/gpl."""
    if deb := os.environ.get("GPL_DEB"):
        return pathlib.Path(deb)
    if binary := os.environ.get("GPL_BINARY"):
        return package_binary(pathlib.Path(binary), ROOT / "share", RELEASE_VERSION + "+1", directory / "gpl.deb")
    output(ROOT / "scripts/package", ROOT / "build/gpl", directory)
    return next(directory.glob("gpl_*.deb"))


def released_binary() -> pathlib.Path:
    """The last release's binary, which tests/upgrade/run builds. It may not exist."""
    return CACHE / "releases" / RELEASE_COMMIT / "gpl"


def released_package(directory: pathlib.Path) -> pathlib.Path:
    archive = subprocess.run(["git", "archive", RELEASE_COMMIT, "share"], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return package_binary(released_binary(), directory / "share", RELEASE_VERSION, directory / "released.deb")
