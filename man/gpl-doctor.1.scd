gpl-doctor(1)

# NAME

gpl-doctor - check this machine's setup and suggest fixes

# SYNOPSIS

*gpl doctor* [_OPTIONS_]

# DESCRIPTION

*gpl doctor* checks the configuration, cluster key, state directory, disk, clock, resource
limits, devices and drivers. If a peer runs on this machine, it also checks that peer's
keeper and write-ahead log. It warns if the peer runs a different version than
this command, if the cluster mixes versions, or if a pool cannot start workers. It changes
nothing. These findings concern other machines:

*network*
	A warning for each machine to which other peers cannot connect, with the port to open,
	and for each link of this peer that is relayed. The list ends after about 32 lines.

*peers*
	A warning for each other machine that takes no jobs because of a fault, such as a full disk.

*voters*
	A warning if some voters have a battery and others do not. See *vote* in *gpl.toml*(5).

*cluster*
	Whether the cluster responds, if this machine has no peer or *GPL_PEERS* is set. The check
	fails if the named peers are unreachable or this device is refused, for example after a
	revocation. It is skipped for ssh:// addresses.

Each installed container runtime has a finding: the result of its test, or the reason why
it is not used. With a worker, these are the worker's results. See CONTAINERS in
*gpl-run*(1).

Without a peer, *gpl doctor* runs *nvidia-smi* itself, and gives each run 10 seconds. It
warns if the driver needs more than 5 seconds, which is common without
*nvidia-persistenced*.

For a day after a restore from a backup, it warns that revocations must be repeated.

It also warns if the peer, the keeper or one of their helper processes
crashed in the last 30 days, and shows the latest report.
To clear the warning, delete _last-crash_ in the state directory.

A running peer copies the report into its log within seconds. The log lacks crashes from a
time when no peer ran. The keeper also writes its report to _keeper.log_ in the state
directory. A full disk can lose a report.

*addr2line -Cfp -e gpl.symbols ADDRESS...* translates the backtrace into function names.
The symbol file must come from the same build as the binary: it is *build/gpl.symbols*, or
*gpl-VERSION-linux-ARCHITECTURE.symbols* beside the packages. The first two frames belong
to the signal handler.

Each finding is one line, with a level, a subject and a description. Lines are sorted by
subject, and each problem includes a suggested fix. The levels are:

*ok*
	The check passed.

*warn*
	The setup works now, but may stop working.

*fail*
	Something does not work.

# TESTING THE GPUS

*gpl doctor --gpus* runs short jobs on this machine's free GPUs, instead of the checks
above. The jobs are named gpl-doctor. They go through this machine's worker, or are local
runs if it has none, and then keep to *CUDA_VISIBLE_DEVICES*. Each free card or MIG slice
gets a job in each Python environment that has a framework, up to eight environments. The
checks are:

*job*
	The job starts. This check is listed only if it fails or is skipped.

*identity*
	The vendor's runtime library sees exactly the assigned card, by UUID. An AMD card
	without a UUID is identified by its PCI address. If this check fails, the job computes
	nothing. It needs python3, and is not available for Intel and Apple GPUs.

*torch*, *jax*, *cupy*, *tensorflow*, *mlx*, *onnxruntime*
	The framework sees as many GPUs as the job has, and multiplies two matrices correctly
	on each. A build without support for the card is listed as not checked.

*all-reduce*
	Two processes sum a tensor across two cards with torch and NCCL. This check needs two
	free NVIDIA or AMD cards, and a build of torch for them.

A card is skipped if it is held by a job, more than half full, drained or faulty, or if a
job would have to wait for it. No job opens a skipped card. If the worker has fewer free
CPUs than free cards, one further job tests all of the cards together. MIG slices cannot
share a job, so some of them may then be skipped.

A skipped check, and one that could not be made, is a warning. The command fails if a check
fails, or if no card could be tested. Ctrl-C ends all of its jobs.

## The report

The results are written to _gpl-gpu-report.json_ in the current directory, or in the state
directory if that is not possible. An earlier report is replaced. The file is meant for a
bug tracker. It has the models, UUIDs and drivers of the cards, and the versions of the
software, but no keys, variables, names of users or hosts, or private paths.

Error messages of other programs are included after *gpl* has removed such names, paths,
network addresses, and the values of your environment variables. *gpl* cannot recognize
everything that a program might print, so read the messages before you publish the file.

# OPTIONS

*--gpus*
	Test the GPUs with jobs, as described under TESTING THE GPUS.

*--units*
	Make only the check of the system worker's units, which needs no running worker. It
	warns of restrictions such as *MemoryMax=* that _gpl-worker.service_ has and the unit of
	its jobs lacks, and otherwise prints nothing. See ISOLATION in *gpl-worker*(1).

*--environment* _DIR_
	With *--gpus*, test only the Python environment in _DIR_. May be repeated. The default
	is the project's _.venv_ and the environments that *gpl-devices*(1) lists.

*--timeout* _DUR_
	With *--gpus*, limit the start of each job, and each check, to _DUR_, which is between
	1s and 1h. Default: 2m.

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only warnings and failures.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object is {"schema": 1, "fine": true, "rows": [...]}. *fine* is true if no check
failed. Each row has *level* (ok, warn or fail), *subject* and *text*.

With *--gpus*, the object also has *report*, the path of the report or null, and the
report's *checks*. The rows may name users, hosts and paths. The report has these keys:

*schema*, *version*, *fine*
	The number 1, the version of *gpl*, and whether the test succeeded.

*os*, *arch*, *kernel*, *worker*
	The platform, and whether the jobs went through a worker.

*cards*
	Objects with *id*, *name*, *uuid*, *driver*, *memory_bytes*, *compute_capability* and
	*architecture*, as in *gpl-devices*(1), and *slices*, the profiles of the MIG slices.

*problems*
	The messages of failed probes.

*environments*
	Objects with *python_version* and *frameworks*, which maps each name to its *version*,
	*backends* and *backend_version*.

*checks*
	Objects with *name*, *cards*, *status* (passed, failed, skipped or not_checked),
	*summary*, *detail* (another program's message, or null) and *environment* (an index
	into *environments*, from 0, or null).

# EXIT STATUS

*0*
	No check failed. There may be warnings.

*1*
	A check failed, or *--gpus* could test no GPU.

*2*
	Usage error.

*128+N*
	Signal N interrupted *--gpus*. No report is written.

# ENVIRONMENT

*NO_COLOR*
	Disables the colouring of levels on a terminal.

# EXAMPLES

```
gpl doctor
gpl doctor --quiet && echo no failures
gpl doctor --gpus --environment ~/venvs/llm
```

# SEE ALSO

*gpl-worker*(1), *gpl-devices*(1), *gpl-status*(1)
