# shellcheck shell=bash
# The stages of scripts/test, which sources this file. `scripts/test --list` prints them.
#
#   stage NAME GROUP DESCRIPTION [KEY=WORDS...] -- COMMAND...
#     builds    presets of scripts/build that the command needs (default: release)
#     packages  Debian packages. "e2e" and "heavy" stand for the lists below
#     watches   patterns of the stage's subject, by which `scripts/test changed` chooses one. * also matches /
# COMMAND is a function of scripts/test.

# shellcheck disable=SC2034  # scripts/test reads these lists.
e2e_packages=(python3-numpy python3-dissononce python3-venv python3-dev python3-pil python3-ipython python3-nbformat
  python3-cloudpickle python3-wheel strace lsof procps iproute2 nftables man-db bash-completion zsh fish e2fsprogs
  xfsprogs tmux vim-tiny openssh-client python3-mypy zstd gcc)
# shellcheck disable=SC2034
heavy_packages=(ffmpeg avahi-daemon avahi-utils dbus python3-torch openmpi-bin libopenmpi-dev mpich libmpich-dev
  python3-mpi4py openssh-server chromium chromium-driver python3-selenium fonts-liberation2 prometheus ntfs-3g)

# layers DIRECTORY...: the patterns of their sources and public headers.
layers() { printf 'src/%s/* ' "$@"; printf 'include/gpl/%s/* ' "$@"; }
build_files='CMake* cmake/* scripts/build scripts/packages.sh scripts/toolchain scripts/conda_environment.sh'
formats=$(layers core wire store migrate)
cluster=$(layers core raft store net peer attempt transfer)
sanitized=GPL_BINARY=$PWD/build-asan/gpl

stage quick ci 'The default: the first test of each end-to-end file, and the files in tests/quick.txt, on a slow log' \
  builds='release tools' packages=e2e -- quick_tests
stage e2e ci 'The end-to-end tests, except those in tests/heavy.txt' \
  builds='release tools' packages=e2e -- light_tests
stage heavy ci 'The end-to-end tests that need Chromium, PyTorch, MPI or a daemon. Installs about 2 GB' \
  builds='release tools' packages='e2e heavy' -- \
  e2e_tests ONLY tests/heavy.txt
stage unit ci 'The unit tests' builds=unit packages='python3-dissononce lsof' -- \
  unit_tests build
stage sim ci "The simulator's scenarios, and 300 seeds of each campaign" \
  builds=sim -- simulator_tests
stage smoke ci 'A short test of each main feature on both back ends. The only stage that runs on a Mac' \
  builds='release portable' packages='procps lsof' -- smoke_tests
stage planted ci 'The simulator must find each planted bug' \
  builds=sim -- planted_bugs
stage check ci 'scripts/check, scripts/site and the tests of the scripts' \
  builds='release check' packages=g++-12 -- script_tests

stage asan sanitize 'The unit tests, the simulator and the tests of clusters with ASan and UBSan' \
  builds=asan packages=e2e watches="$cluster $(layers wire artifact posix auth)" -- sanitized_tests
stage fuzz sanitize 'Each fuzz target for 6 seconds' builds=asan \
  watches="$formats $(layers auth net artifact probe config views web slurm/syntax) tests/fuzz/* scripts/fuzz" -- \
  fuzz_targets
stage tsan sanitize 'A cluster of three peers with ThreadSanitizer' \
  builds=tsan watches="$(layers peer posix artifact store transfer) tests/e2e/tsan_cluster.py" -- \
  pytest_file tsan_cluster.py GPL_BINARY=build-tsan/gpl
stage e2e-asan sanitize 'The end-to-end tests with ASan and UBSan, except those in tests/release_only.txt' \
  builds='release tools asan-gpl' packages='e2e heavy' \
  watches="$(layers client gang bridge dev peer/clients) tests/release_only.txt" -- \
  e2e_tests EXCEPT tests/release_only.txt "$sanitized" GPL_TEST_TIME_SCALE=4
stage storm-asan sanitize 'The storm with ASan and UBSan, and with clock faults. Needs root' \
  builds=asan-gpl watches="$(layers peer net attempt) tests/storm/*" -- suite storm "$sanitized"

stage upgrade compat 'The recorded states, and live upgrades from 0.4.0, which it builds once. Needs root' \
  packages='e2e openssh-server' watches="$formats $(layers attempt/keeper startup) share/debian/* tests/upgrade/*" -- \
  suite upgrade
stage matrix compat 'The effect of each option on each kind of job that permits it. Needs root' \
  packages='e2e openssh-server' watches="$(layers core/job jobspec) include/gpl/core/job* tests/e2e/*matrix*" -- \
  pytest_file matrix_campaigns.py

stage storm faults 'Every kind of workload under seeded faults. Needs root' \
  watches="$cluster tests/storm/*" -- suite storm
stage repair faults 'Replaces five machines under load, and kills the keeper 2,000 times' packages=procps \
  watches="$(layers peer/results peer/storage attempt/keeper) tests/e2e/repair_campaigns.py" -- \
  pytest_file repair_campaigns.py
stage networks faults 'Workloads behind NAT after restarts, a broken link to the leader, and links through ssh' \
  packages='iproute2 nftables procps openssh-server' \
  watches="$(layers net peer/cluster) src/startup/*link* tests/e2e/network_campaigns.py" -- \
  pytest_file network_campaigns.py
stage power faults '100 power cuts' packages=e2fsprogs \
  watches="$(layers store artifact attempt/keeper peer/results) tests/e2e/test_power_cuts.py" -- \
  pytest_file test_power_cuts.py POWER_CUTS=100

stage stacks ecosystem 'Real ML programs on several hosts' \
  watches="$(layers gang probe client/environments) tests/stacks/* docs/examples/* \
    docs/training.md docs/inference.md docs/environments.md docs/python.md" -- suite stacks
stage paths ecosystem 'Paths in Blender, CMake, Lightning and uv, and 400 generated commands. Needs root' \
  watches="$(layers artifact attempt client/inputs client/downloads) tests/paths/* tests/e2e/*project* tests/e2e/*at_home*" \
  -- suite paths
stage continuity ecosystem 'Trainers, GROMACS and Blender across interruptions, and eight workers. Needs root' \
  watches="$(layers peer/execution peer/storage peer/results attempt/keeper jobspec/rerun) tests/continuity/*" \
  -- suite continuity
stage programs ecosystem 'llama.cpp, R, Blender and ffmpeg on unequal workers, and uv and pixi as at home. Needs root' \
  watches="$(layers probe/programs probe/python client/environments) tests/programs/* \
    docs/environments.md docs/rendering.md docs/simulation.md" -- suite programs
stage servers ecosystem 'llama-server, Jupyter and TensorBoard as services, and the long timers of services' \
  watches='src/*service* include/*service* src/net/tunnel/* tests/servers/* docs/services.md' -- suite servers
stage daily ecosystem 'code-server, TensorBoard, uv and pixi. Also expiry and lost Python values' \
  watches="$(layers dev client/environments client/compare) src/*environment* src/*grid* tests/daily/*" -- suite daily
stage slurm ecosystem 'Compares gpl with a real Slurm, and runs submitit, dask-jobqueue, Parsl and Snakemake' \
  watches="$(layers slurm) tests/sbatch/* docs/slurm.md" -- suite sbatch
stage pools ecosystem 'Pools on a real Slurm, and on a real Kubernetes control plane' \
  watches="$(layers engine core/pool peer/pools) tests/pools/*" -- suite pools
stage functions ecosystem 'gpulayer with torch, Jupyter, Optuna, joblib, Dask and Hydra, on Python 3.8 to 3.15' \
  watches="$(layers python bridge client/functions) src/jobspec/job_options.cc cmake/* tests/functions/* docs/python.md" \
  -- suite functions
stage containers ecosystem '--image with real apptainer and podman on two hosts' \
  watches="src/*container* include/*container* $(layers dev gang) tests/containers/* tests/e2e/image_cases.py" -- \
  suite containers

stage old-kernel platforms 'The tests of processes and files, with only the system calls of Linux 5.4. Needs root' \
  builds='release tools' packages='e2e heavy python3-seccomp' \
  watches="$(layers posix) tests/old_kernel.py tests/new_kernel_only.txt tests/system_tests.txt" -- \
  system_tests tests/new_kernel_only.txt /usr/bin/python3 tests/old_kernel.py
stage portable platforms 'The tests of processes and files on the portable back end' \
  builds='release tools portable' packages='e2e heavy' \
  watches="$(layers posix) tests/linux_only.txt tests/system_tests.txt" -- \
  system_tests tests/linux_only.txt GPL_BACK_END=portable GPL_BINARY="$PWD/build/portable/gpl"
stage arm platforms 'Cross-builds for aarch64, and runs that under qemu-user. Needs root, micromamba and Linux 6.7' \
  watches="$(layers posix) $build_files scripts/package tests/arm/*" -- suite arm
stage macos platforms 'Cross-builds the macOS packages, and inspects them' \
  watches="$(layers posix) $build_files scripts/package scripts/macos_cross.sh share/launchd/* tests/macos/*" -- \
  suite macos
stage install platforms 'Installation of the packages' \
  watches="$(layers startup helper) $build_files scripts/package pyproject.toml share/* tests/install/*" -- suite install
stage guest platforms 'The Debian package on an emulated machine, with logins, reboots and NFS. Needs root' \
  watches="$(layers startup helper attempt/isolation) share/* tests/guest/*" -- suite guest
