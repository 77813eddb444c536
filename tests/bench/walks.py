#!/usr/bin/python3
"""walks.py CHECKOUT: the sources that a job passes, in the order in which a function of each is first called.

Builds that checkout, of any age, in its folder build-walks with a hook in every function (clang-14, lld, llvm-14). All
processes count together: client, peer, keeper, guard. tests/bench/walks.txt has what it printed.
"""
import array
import mmap
import os
import pathlib
import subprocess
import sys
import tempfile
import textwrap
import time

SLOTS = 1 << 23  # one for each 16 bytes of code; the first counts
HOOK = """#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
static unsigned *table;
void __cyg_profile_func_enter_bare(void) {
  if (!table) { int file = open(TABLE, O_RDWR); table = mmap(0, 4 << 23, 3, MAP_SHARED, file, 0); close(file); }
  unsigned *slot = table + ((unsigned long)__builtin_return_address(0) >> 4);
  if (!*slot) *slot = ++table[0];
}"""
ROOT = pathlib.Path(sys.argv[1]).resolve()
BUILD = ROOT / "build-walks"


def build():
    BUILD.mkdir(exist_ok=True)
    (BUILD / "table").write_bytes(bytes(4 * SLOTS))
    subprocess.run(["clang-14", "-O1", "-xc", "-c", f'-DTABLE="{BUILD}/table"', "-o", BUILD / "hook.o", "-"], input=HOOK.encode(), check=True)
    subprocess.run(["cmake", "-GNinja", "-S", ROOT, "-B", BUILD, "-DCMAKE_CXX_COMPILER=clang++-14", "-DGPL_STATIC=OFF", "-DGPL_TESTS=OFF",
                    "-DCMAKE_CXX_FLAGS=-w -g1 -finstrument-function-entry-bare",
                    f"-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld -no-pie {BUILD}/hook.o"], check=True, stdout=sys.stderr)
    subprocess.run(["ninja", "-C", BUILD, "gpl"], check=True, stdout=sys.stderr)


def show(name, *tables):
    slots = [slot for table in tables for _, slot in sorted((turn, slot) for slot, turn in enumerate(array.array("I", table)) if turn and slot)]
    places = subprocess.run(["llvm-addr2line-14", "-e", BUILD / "gpl"], input="".join(f"{slot * 16:#x}\n" for slot in slots),
                            capture_output=True, text=True, check=True).stdout.splitlines()
    files = dict.fromkeys(os.path.relpath(place.split(".cc:")[0], ROOT).removeprefix("src/") for place in places if ".cc:" in place)
    print(f"{name}: {len(files)}\n" + textwrap.fill(" ".join(files), 120, initial_indent="  ", subsequent_indent="  "))


def walk(base, table):
    def gpl(home, *words, **options):
        return subprocess.Popen([BUILD / "gpl", *words], cwd=base / "work", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options,
                                env={"PATH": "/usr/bin:/bin", "XDG_CONFIG_HOME": base / "config", "XDG_STATE_HOME": base / home})

    def taken():
        passed, table[:] = table[:], bytes(len(table))
        return passed
    taken()
    assert gpl("one", "run", "--", "true").wait() == 0
    show("gpl run without a cluster", taken())
    workers = [gpl("one", "worker")]
    try:
        address = workers[0].stdout.readline().decode().split("listening on ")[1].split(",")[0]
        time.sleep(0.5)
        taken()
        client = gpl("one", "run", "--", "cat", base / "gate")
        with open(base / "gate", "w"):
            began = taken()
        assert client.wait() == 0
        ended = taken()
        workers.append(gpl("two", "worker", f"--join={address}"))
        assert b"joined" in workers[1].stdout.readline()
        joined = taken()
    finally:
        for worker in workers:
            worker.terminate()
            worker.wait()
    show("gpl run through a worker", began, ended)
    show("of that, submit to start", began)
    show("of that, exit to client", ended)
    show("a peer starts and joins, both sides", joined)


build()
with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, open(BUILD / "table", "r+b") as file:
    subprocess.run("""mkdir -p work config/gpl; echo > work/file; mkfifo gate
                   printf 'mdns = false\\nlisten = "127.0.0.1:0"\\n' > config/gpl/gpl.toml""", shell=True, cwd=folder, check=True)
    walk(pathlib.Path(folder), mmap.mmap(file.fileno(), 0))
