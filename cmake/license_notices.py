"""Collects the license notices of the libraries in the gpl binary from the installed Debian packages.

As a script, it prints them. Its optional argument is the `runtime_notices` of collect().
"""
from __future__ import annotations

import re
import sys
from pathlib import Path

SHARE = Path("/usr/share")
# The static binary also contains the C and C++ runtimes. Newer and cross-compiled builds have the same licenses.
RUNTIME_PACKAGES = ("libc6", "libstdc++6")


def library_packages() -> list[str]:
    """The Debian packages that cmake/dependencies.cmake requires, each once."""
    source = Path(__file__).with_name("dependencies.cmake").read_text("utf-8")
    return list(dict.fromkeys(re.findall(r"^gpl_require\(.* (\S+)\)$", source, re.MULTILINE)))


def _section(title: str, text: str) -> str:
    rule = "=" * 79
    return f"\n{rule}\n{title}\n{rule}\n\n{text}"


def collect(share: Path = SHARE, runtime_notices: Path | None = None) -> bytes:
    """Returns the notices as one text. A missing notice is only a warning, so that other distributions can build.

    `runtime_notices` is a directory with the notices of a runtime that replaces Debian's, as in the macOS binary.
    """
    text = "The gpl binary contains code from the following libraries, listed by their Debian package names.\n"
    missing = []
    for package in (*library_packages(), *(() if runtime_notices else RUNTIME_PACKAGES)):
        try:
            notice = (share / "doc" / package / "copyright").read_text("utf-8", "replace")
        except FileNotFoundError:
            notice = "The notice was not installed on the build machine. See the library's source distribution.\n"
            missing.append(package)
        text += _section(package, notice)
    if runtime_notices:
        text += "".join(_section(path.name, path.read_text("utf-8")) for path in sorted(runtime_notices.iterdir()))
    if missing:
        print(f"warning: {share}/doc has no license notice for {', '.join(missing)}. "
              "Build on Debian if you distribute the packages.", file=sys.stderr)
    # Debian's notices refer to these files instead of quoting them, and other systems do not have them.
    names = re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", text)
    for path in sorted({(share / "common-licenses" / name).resolve() for name in names}):
        if path.is_file():
            text += _section(f"common-licenses/{path.name}", path.read_text("utf-8"))
    return text.encode()


if __name__ == "__main__":
    sys.stdout.buffer.write(collect(runtime_notices=Path(sys.argv[1]) if sys.argv[1:] else None))
