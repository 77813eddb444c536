gpl-run(1)

# NAME

gpl-run - run a command as a job and wait for it

# SYNOPSIS

*gpl run* [_OPTIONS_] [*--*] _COMMAND_ [_ARG_...]++
*gpl run* [_OPTIONS_] _FILE.toml_ [*--* _ARG_...]++
*gpl run* [_OPTIONS_] _SCRIPT_ [_ARG_...]

# DESCRIPTION

*gpl run* copies the current directory and its project, runs _COMMAND_ in the copy, and streams its
output. When the command ends, *gpl run* downloads what it has changed, and exits
with the command's exit code.

The options of *gpl* end at _COMMAND_. The *--* before it is needed only if _COMMAND_ looks like
a job file or a batch script, or if it is not installed here and has a *--* of its own.

The arguments are passed unchanged, without a shell; only *--forward* replaces
*{port}* in them. _COMMAND_ is looked up on the job's PATH. If it contains a slash, it
is a path relative to the job's directory.

_FILE.toml_ supplies the command and its options from a file; see *gpl-job*(5). Repeatable
options on the command line are added to those in the file, and other options override it.
_SCRIPT_ is a Slurm batch script with #SBATCH lines; see *gpl-sbatch*(7).

If a peer runs on this machine or a cluster key is installed, the job is submitted to the
cluster; see CLUSTER JOBS. Without one, it goes to your private queue. Unless you give an option
that concerns queueing, it is a _plain run_ there, which behaves like a child of your shell, and
ends with *gpl run*. See PRIVATE QUEUE in *gpl*(1).

*gpl*(1) describes the formats of _DUR_ and _SIZE_, the input limits, the exit codes and
the handling of signals.

# OPTIONS

An option that has no effect on the job, such as *--max-failures* without an array, causes a
warning. A default of the project does not.

## Job

*--name* _NAME_
	Name the job. Listings show the name instead of the command, and commands accept it as
	_JOB_. A name that looks like a job ID, such as 1 or last, does not select the job.

*--env* _K_[=_V_]
	Set the environment variable _K_ to _V_. Without =_V_, copy its current value, if it
	has one. May be repeated; the last value of a variable wins.

	In a cluster, a given or inherited PYTHONPATH is extended with the job's copies of its directories. The copy
	of a staged directory comes before the original, unless ignore rules exclude a module
	or a package's file from it. Other directories of up to 256 MiB are uploaded, and come
	after the original. Archives, site-packages and dist-packages are not uploaded.

*--env-file* _FILE_
	Set the variables in _FILE_, as with *--env*, which overrides them. May be repeated.

	Each line is _K_=_V_, or _K_ alone to copy its current value. A line may start with
	*export*. Spaces around the name and the value are dropped. A # starts a comment at the
	start of a line or after a space. A value in single or double quotes keeps its spaces
	and may span lines. In double quotes, \\n, \\", \\$ and \\\\ are escapes. $NAME and ~ are
	not expanded, and are refused outside single quotes.

*--secret* _K_
	Copy the variable _K_ to the job as a secret, such as a password or token. *gpl* never
	puts the value in listings, logs or JSON, and deletes it when the job ends. May be
	repeated.

*--stdin*
	Also *-i*. Forward standard input even if it is a terminal or a device, and read up to
	4 MiB ahead of the job, which is faster over a distant link. See STANDARD INPUT.

*--tty*
	Also *-t*. Allocate a terminal for a shell, debugger or editor. It has the size, TERM,
	COLORTERM and LANG of your terminal. All keys go to the job, including Ctrl-C, except
	that Ctrl-\\ detaches. *gpl attach* reconnects from any machine. A lost connection
	pauses the session. All output appears on standard output. Not available for arrays or
	with *--nodes*.

*--time-limit* _DUR_
	Send SIGTERM when the job has run for _DUR_, and SIGKILL after *--grace*. The exit
	code is 124. Time during which the machine is suspended counts, but staging does not.
	Default: no limit, unless *gpl-quota*(1) sets a default or a maximum.

*--gpu-idle-limit* _DUR_
	Warn when all GPUs of a task have been at 2% utilization or less for _DUR_, from 1s to
	365d. If another job then waits for them, warn again, and stop the task after _DUR_ or one
	minute, whichever is shorter. *--signal*, *--grace*, *--checkpoint* and *--retries* apply
	as at the time limit, and the exit code is 124. A shorter *gpu_idle_limit* of the worker
	takes precedence.

	Load is sampled every 2 seconds, so shorter bursts can be missed. Unknown load and a
	restart of the worker start the count again. A MIG slice is never idle. A shared card is
	idle only if nobody uses it, and a multi-node job only if all of its nodes are.

	A waiting job counts only if the stop would let it start. It does not count if it is
	preemptible or over its quota, or lacks only CPUs or memory. No job is stopped or
	preempted for a job whose *--worker-data* or shared directory is unavailable on the
	machine. This check does not notice a missing program.
	A worker that isolates jobs checks only that the paths exist,
	and not below private directories or symbolic links.

*--stall-limit* _DUR_
	Stop an attempt in which no node has printed or written a file for _DUR_, at least 1s, as
	after a stuck collective. Files in memory count only in the job's directory. The exit code is 124, and *--retries* applies. No *--signal* is
	sent. If *py-spy* is on the job's or the worker's PATH and may trace the job, the stacks of
	its Python processes are first written to its standard error. Default: no limit.

*--grace* _DUR_
	The time between SIGTERM and SIGKILL when the job is stopped or cancelled, at most 1h.
	Default: 30s, extended up to 5 minutes while the job writes to its checkpoint. A given
	_DUR_ is exact. A second *gpl cancel* kills at once, and an expiring lease allows at most
	10 seconds. A worker can shorten it with *max_grace*; see *gpl.toml*(5).

*--signal* _SIG_[@_DUR_]
	Send _SIG_ to the job _DUR_ before the time limit. A preemption or a
	hand-back sends it at once, and SIGTERM _DUR_ later. _SIG_ is a name such as USR1, or its
	number on Linux. _DUR_ defaults to 60s, and must be shorter than the time limit and at
	most 24h. A job that exits between this signal and its time limit keeps its own exit code.
	Only the processes that have a handler for _SIG_ get it, so a surrounding shell or launcher
	survives. If there are none, or in a container, the command's process group gets
	it. With *--nodes*, _SIG_ must be USR1, USR2, INT, HUP or QUIT.

*--retries* _N_
	Restart the job up to _N_ times if it fails. A cancelled job is not restarted. Each
	attempt gets a fresh copy of the files, plus its *--checkpoint* directory. The delay
	before a retry starts at 100 ms and grows to one minute. A retry prefers another machine,
	then another GPU. Default: 0.

*--retry-on* _CODES_
	With *--retries*, retry only after these exit codes, such as *1,137*. 128+N stands for
	signal N. The loss of a machine is governed by *--on-loss* instead.

*--on-loss* _POLICY_
	Choose what happens when the job's machine becomes unreachable.

	*wait*, the default, lets the job continue there. Its outcome is recorded when the
	machine returns.

	*restart* also lets it continue. The job is queued again if the machine returns with a
	new boot ID, or finds that all of the job's processes are gone.

	*retry* terminates the job there after 3 minutes and starts it on another machine.
	Output that repeats the lost attempt's output is not shown again, except with
	*--retries* and in arrays.

	*fail* marks the job as failed.

*--priority* _N_
	Set the queue priority. Higher priorities start first, and equal ones in submission
	order. It may be negative. Default: 0. It orders only your own jobs:
	people take turns by fair share; see *gpl-usage*(1).

*--preemptible*
	Run on idle capacity, without counting against the caps of *gpl-quota*(1). When a
	job without this option needs the room, the task is stopped as by *gpl cancel*, its
	*--checkpoint* directory is saved, and it is queued again without using a retry. All
	nodes of a multi-node job stop together. It cannot be combined with *--stdin* or
	*--tty*. Preemptible jobs do not preempt each other, and a service cannot be
	preemptible. The job may also use machines that are reserved for other people; see
	*gpl-peers*(1).

*--assign-ahead*
	Let a short job wait on a worker behind similar ones, which is faster for thousands of
	separate jobs. If that worker fails, *--on-loss* applies as if the job had started, so
	it can be lost or wait for the machine. Jobs with *--on-loss retry* are assigned ahead
	without this option.

	It applies while your recent jobs of the same program took up to a second on average.
	Up to 64 jobs with the same requirements, priority and *--on-loss* then wait behind each
	running one, and are shown as starting. They return to the queue when that job has run
	for 2 seconds or they have waited for 6, when they are held, when the machine stops taking
	jobs or its worker is stopped, or when a job of another person or of a higher priority waits
	for it. A worker that is out of reach can start them for 10 more seconds, even if they
	were held or cancelled. A job whose priority changes also returns to the queue.

	The option does not apply on ephemeral workers, to a job that has failed
	before, or with *--array*, *--nodes*, *--checkpoint*, *--preemptible*, *--stdin*, *--tty*,
	*--forward*, *--service* or another job's files.

*--notify* _COMMAND_
	When the job ends with any outcome, queue a job of the same owner, named notify-_JOB_, that
	runs _COMMAND_ with *sh -c*. Its standard input is one line: the ended job's object from
	*gpl status --json*, with *schema* and without *used*, *provenance*, *grid* and *task_rows*. The counts of
	kept files cover only that machine. An array or a version of a service notifies once.

	The command has the job's input files and variables, but not its secrets, Python
	environment or output files. It runs for at most 5 minutes, preferably on the job's
	machine, and is not retried. A machine with the role worker must match the job's *--on*
	and *--label*. It reserves nothing, so it waits for no CPU or quota; at most
	four of one owner run on a machine at once. *last* never means a notification. It has no
	memory limit, and is not queued for a former member.

	At most 4,096 bytes. Default: *notify* in *gpl.toml*(5), which an empty _COMMAND_ turns
	off.

*--after* _JOB_[:_COND_]
	Start only after _JOB_ has ended: a number, *last*, a name, or a glob of names.
	If the condition is not met, this
	job fails to start, with exit code 125. May be repeated; all conditions must hold. In a
	script, pass the number: *last* can miss a job that was just submitted through another
	peer. _COND_ is one of these:

	*ok*, the default: _JOB_ exited with 0.

	*fail*: _JOB_ was attempted, and had any other outcome. A job that was cancelled in the
	queue, or whose own dependency was not met, does not count. It does count for jobs that
	were submitted while a peer still ran *gpl* 0.1.0.

	*any*: _JOB_ ended in any way.

	*start*: a task of _JOB_ has started, or _JOB_ has ended.

	*each*, for arrays: each task starts as soon as the task of _JOB_ with the same number
	has succeeded, and fails to start if that task fails. A task without such a counterpart
	is treated as with *ok*. With *--data* _JOB_:_PATH_, each task gets only the files of
	its counterpart, and those that belong to no task, such as skipped outputs.

*--allow-pending*
	Queue the job even if no current machine can run it, so that it starts when a suitable
	one joins.

*--forward* [_ADDR_:]_PORT_
	Forward this local port to the job while *gpl run* is attached, as *gpl-forward*(1)
	does. The job must listen on the port that it is given; see PORTS. With *--nodes*,
	connections go to node 0. Not available for arrays. After detaching, use *gpl forward*.

*--service* _NAME_
	Start once this service is ready, and give the job a local address that reaches it; see
	ENVIRONMENT OF A JOB and *gpl-serve*(1). The service must exist. If it ends before it is
	ready, the job fails to start with code 125. The job's peer serves the address, so
	connections fail while that peer restarts. May be repeated.

; @options flags run@

## Arrays

See ARRAYS.

*--array* _RANGE_[%_N_]
	Run one task for each number in _RANGE_, at most _N_ at a time. _RANGE_ uses Slurm's
	syntax: a range (*0-999*), a range with a step (*0-99:10*), or a list of ranges and
	numbers (*1,5,10-20*).

*--each-line* _FILE_
	Run one task for each line of _FILE_, or of standard input if _FILE_ is *-*. The line
	is passed as the last argument. Add *--array* to select lines, counted from 0, or
	*--array %8* to run 8 at a time. Blank lines are skipped, and the other
	tasks keep their numbers. If that would need more than 1,000 gaps, the blank lines
	become tasks that succeed without running the command. Spaces are kept.
	See TEXT FILES in *gpl*(1).

*--each-file* _PATTERN_
	Run one task for each file or directory that matches the glob. A task gets only its own.
	See FILES FOR EACH TASK.

*--chunk* _N_
	Give each task up to _N_ consecutive numbers of *--array*. *{first}* and *{last}* are
	replaced as in a grid, and also in *--out*. The tasks are numbered from 0.

*--skip-existing*
	With *--each-file*, *--chunk* or a grid, skip the tasks whose *--out* files are here.

*--grid* _NAME_=_VALUES_
	Run one task for each value, which replaces *{*_NAME_*}* in the command. If the option
	is repeated, run every combination. See GRIDS.

*--grid-file* _FILE_
	Like *--grid*, with one task for each row of a CSV or JSON Lines file, or of standard
	input if _FILE_ is *-*. The columns are the names. See TABLES in *gpl*(1).

*--max-failures* _N_
	Cancel the remaining tasks once _N_ have failed. If tasks are short, some more may
	have run by then. *gpl rerun --failed* includes the cancelled tasks.

*--output-dir* _DIR_
	Write each task's standard output and standard error to _DIR_/_TASK_.out instead of
	printing them. Tasks without output get an empty file at the end. If some tasks were
	cancelled, these empty files are not written, and files from an earlier run remain. If
	a file cannot be written, the exit code is 125.

## Multi-node jobs

See *gpl-launcher*(5).

*--nodes* _N_[-_M_]
	Run on _N_ machines at once, or on up to _M_ if they are free. Resource options apply
	to each machine. The machines must be able to connect to each other in both directions. If
	too few suitable ones can, the job is refused, unless you pass *--allow-pending* or the
	cluster has a pool.

	In an array or a grid, each task runs on its own _N_ nodes, and succeeds, fails or is
	retried as a whole. GPL_TASK_ID is the task's number on all of them. *--output-dir*
	writes _DIR_/_TASK_._RANK_.out. With *--checkpoint*, all tasks together can have at most
	1,000 nodes.

*--ranks-per-node* _N_
	Start _N_ processes on each machine. The default depends on the launcher.

*--launcher* _NAME_
	Name the launcher that the command calls: *plain*, *torchrun*, *accelerate*,
	*deepspeed*, *mpirun*, a custom launcher, or a _FILE.toml_ that defines one. Default:
	detected from _COMMAND_.

*--start-timeout* _DUR_
	Fail if the assigned machines are not all ready within _DUR_. The default is 5m, and starts
	again while a machine is receiving the job's files.
	An explicit _DUR_ is not extended. The job counts
	as running meanwhile. After a tenth of _DUR_, and at most 30 seconds, it names the machines
	that have not connected, unless _DUR_ is less than 10 seconds.

## Files

The paths of *--out*, *--stage*, *--checkpoint* and a lock file, and the _NAME_ of *--data*, may
start with ../ or be absolute paths inside the project.

*--out* _PATTERN_
	Download only the matching changes, instead of all. May be repeated. *--out ''* downloads
	nothing, and drops earlier patterns. A path without wildcards must exist when the job has
	succeeded. See OUTPUT FILES.

*--stage* _PATH_
	Like *--data* _PATH_, for a path in the project or above the current directory. It gets no
	second name and is no data set. May be repeated.

*--data* _PATH_[=_NAME_]
	Send a file or directory from anywhere to the job. Ignore rules and the default staging limit
	do not apply. Symbolic links that point outside it are replaced by their targets, unless it keeps its
	place and all those targets are sent with the project. The
	data stays cached on the peers, and later jobs prefer machines that have it; see
	*gpl-data*(1). May be repeated.

	Without _NAME_, a relative _PATH_, or an absolute one in the project, keeps its place.
	A second copy appears under its last component, unless your directory has something
	else of that name. _PATH_=_PATH_ avoids that copy. Any other _PATH_ appears only under its last component.

	An argument of the command that is exactly _PATH_, also after _OPTION_=, is replaced by the
	path of the job's copy. A word without a slash or a dot is never replaced.

	The form _JOB_:_PATH_ uses a file or directory of another job, given by its
	number, its name or *last*. It replaces your own files at _PATH_, and also gets the second name.
	For an array or a multi-node job, it takes the files of all
	tasks. _JOB_._TASK_ takes those of one task, but still waits for the whole job. An
	existing local path wins, unless _JOB_ is a plain number or *last*.
	Files that were already downloaded count too. It cannot be used with *--no-stage*.

	A directory is whole, as _JOB_ left it: it also has the unchanged files, and those of the
	jobs that _JOB_ resumed or repaired with *gpl rerun*. _JOB_+:_PATH_ is another spelling.

	The new job is queued at once, as if with *--after* _JOB_, and is refused if _JOB_ has
	already failed. Your own *--after* for _JOB_ replaces that condition. An input that becomes
	the new job's *--checkpoint* directory may come from a job that has failed.
	The worker fetches the files from the machines
	that hold them, and waits while those are unreachable. The job fails to start with
	code 125 if _PATH_ does not exist, if its files are lost or incomplete, or if two
	tasks wrote different content to the same path. You need the same permission for
	_JOB_ as for *gpl get*. The files do not become output files of the new job unless it
	changes them. If _PATH_ is a symbolic link to another output file, that file is used.

*--worker-data* _PATH_[=_NAME_]
	Run on a machine where the job's account can read the absolute _PATH_. Nothing is
	uploaded. _NAME_ becomes a symbolic link to it in the job's directory, and cannot be
	used with *--no-stage*. End a _PATH_ that contains = with another one. A container gets
	_PATH_ as a mount. May be repeated, for at most 32 paths of 1,023 bytes.

	The paths are tested when a task starts, so *--explain* ignores them, and a machine
	may receive the job's files before it declines. It is tried again only when no other
	machine is left. If that fails too, the job's waiting tasks end with exit code 125.
	With *--allow-pending*, they wait for a new machine or a pool's worker instead.

*--needs* _PROGRAM_
	Run on a machine that has _PROGRAM_, by its name on the job's PATH or by its absolute path.
	May be repeated, for at most 32 programs of 1,023 bytes. Cannot be used with *--image*.
	See PROGRAMS.

*--checkpoint* _DIR_
	Preserve the job's directory _DIR_ across attempts and machines.
	_DIR_ may be a dot or a glob, for the matching files that the job has changed.
	See CHECKPOINTS.

*--checkpoint-every* _DUR_
	Save the checkpoint at this interval while the job runs. Default: 5m.

*--resume-args* _ARGS_
	Append _ARGS_ to the command whenever a checkpoint is restored: after a retry, a preemption,
	a lost machine or *gpl rerun --resume*. _ARGS_ is split at spaces outside quotes, and may
	contain the command's placeholders. A checkpoint that so far has only a log counts too.
	A script of *sh -c* gets the arguments if a name follows it: *sh -c 'train "$@"' sh*.

*--same-path*
	Mount the job's copy at the project's path even on a machine that has the project itself.
	See ABSOLUTE PATHS.

*--no-same-path*
	Give the job neither that mount nor an overlay, and thus no user namespace.

*--no-project-files*
	From a subdirectory, withhold the project's other files. See STAGING.

*--no-git*
	Do not give the job any git metadata. See GIT.

*--no-stage*
	Run in the current directory instead of a copy. No files are uploaded, downloaded or
	kept, and *--out* has no effect. In a cluster, the same path must exist on the job's
	machine. The job does not get *--data*. It is refused with exit code 2 if the directory
	has something different under that name.

## Resources

*--gpus* _N_
	Reserve _N_ whole GPUs of one kind. Default: 0, or 1 if another GPU option is given.

*--gpu* _KIND_
	Require this kind of GPU: *cuda*, *rocm*, *mps*, *xpu* or *any*.

*--gpu-memory* _SIZE_
	Require this much memory on each GPU. Memory in use outside *gpl* does not count as
	available. On a GPU with unified memory, the amount is also reserved of the main memory.
	Drivers report slightly less than a card's nominal size. Without *--gpu-share*, a card may
	therefore fall short of a whole number of GiB by 1/128, so an RTX 4090 satisfies 24Gi.
	On an NVIDIA card with an active display, such a request also ignores outside use of up to
	an eighth of the memory, and at most 2 GiB.

*--gpu-share*
	Reserve only the *--gpu-memory* amount. Other jobs with *--gpu-share* may use the rest
	of the GPU. The amount is not enforced.

*--gpu-model* _GLOB_
	Require a GPU whose whole name matches, ignoring case, such as '\*A100\*'. A100 alone does
	not match "NVIDIA A100-SXM4-80GB", and the refusal then suggests '\*A100\*'.

*--compute-capability* _V_
	Require at least this NVIDIA compute capability, such as 8.0.

*--no-build-check*
	Allow GPUs whose driver or architecture the job's framework build does not support.
	See RESOURCES.

*--cpus* _N_
	Reserve _N_ CPUs and set *OMP_NUM_THREADS*, unless you have set it. By default a queued job
	reserves 1 CPU, and a plain run reserves none.

*--memory* _SIZE_
	Require this much main memory. In a cluster it is reserved for the job. A job that
	exceeds it there gets a warning, or is killed if its worker enforces limits. It is also
	the first that the kernel kills when the machine runs out of memory.
	*gpl-quota*(1) can set a default.

*--framework* _SPEC_
	Require a Python framework, with an optional PEP 440 version specifier: 'torch>=2.1',
	jax, onnxruntime-gpu. A name such as torch.cuda or jax.rocm requires both a build for
	that kind of device and such a device. Pre-releases compare like other versions, so
	1.13.0a0 is below 1.13.

	May be repeated. One environment must satisfy all requirements: the job's own (see
	PYTHON) or, if it has none, any environment on the machine.

	The known frameworks are torch, jax, jaxlib, tensorflow, cupy, mlx, onnxruntime,
	tensorrt, triton, transformers, vllm and numpy. Other packages cannot be required, but
	come with the job's environment.

*--integration* _NAME_
	Require a build of this framework that supports the *--gpu* kind. _NAME_ is pytorch,
	jax, cupy, tensorflow, mlx or onnxruntime. JAX is configured for the CPU if the job
	has no GPU. With *--gpu-share*, JAX and TensorFlow are configured not to allocate all
	GPU memory. May be repeated.

*--environment* _NAME_
	Use this Python environment instead of the active one. A directory on this machine
	becomes the job's own environment. Any other value selects an environment on the
	worker, by its directory or by its name in *gpl devices* (quote a name such as
	'~/venvs/llm'). *none* selects no environment. _uv.lock_[:_NAME_,...] and
	_pixi.lock_[:_NAME_] have the worker build it from that lock file. See PYTHON.

*--on* _PEER_
	Run on this machine. _PEER_ is a name from *gpl peers* or *gpl devices*. If several
	machines have that name, use the ID from *gpl peers --json*.

*--exclude* _PEER_
	Do not run on this machine, given by name or ID. May be repeated, or be a comma-separated
	list, of up to 64 machines. An unknown name gets a warning.

*--image* _IMAGE_
	Run the command in a container, on a machine that has a runtime for it. _IMAGE_ is a
	name such as ubuntu:24.04, a docker://, oras:// or library:// URI, or a path, of at most
	4096 bytes. A local file is uploaded once, as with *--data*. It cannot be combined with
	a batch script, *--environment*, *--framework* or *--integration*.
	See CONTAINERS.

*--platform* _OS_/_ARCH_
	Require an operating system (linux, macos), an architecture (x86_64 or amd64, aarch64 or
	arm64, ppc64le, riscv64), or both. In a cluster, the default is the platform of the
	uploaded image, or of the command if it is an uploaded program. A machine with an
	emulator also meets that default. *any* turns it off.

*--label* _K=V_
	Require a machine with this label. May be repeated.

## General

*--local*
	Use the private queue, even if a peer runs here or a cluster is configured by a key,
	*GPL_PEERS* or *--peers*.

*--peers* _HOST_[:_PORT_],...
	Connect to the first of these peers that responds, and try no others. _HOST_ is a name
	or an address. Put an IPv6 address in brackets if a port follows. The default port is
	7457. Requires a key; see *gpl-key*(1). Overrides *GPL_PEERS*.

	An entry ssh://[_USER_@]_HOST_[:_PORT_], of at most 512 bytes, needs no key. It runs
	*gpl* on _HOST_ with *ssh*(1) and your ssh configuration, and uses that account's peer
	with that account's rights. *gpl* must be on the PATH there, or in _~/.local/bin_.
	Unless you have set _ControlPath_, commands share a private connection that stays open
	for 10 minutes after the last one. These entries are tried after the others.

*--follow-links*
	Download the output files through any symbolic link. See OUTPUT FILES. A job file cannot
	set this.

*--explain*
	Show where the job would run now, and why each machine can or cannot run it. Nothing
	is run. The exit code is 0 if the job could start now, and 1 otherwise.

*--no-default* _KEY_[,...]
	Ignore these defaults of the project, or *all* of them. May be repeated. See PROJECT
	DEFAULTS in *gpl-job*(5).

*--trust-project*
	Allow the project's current defaults that need permission, and print them. Also allow
	the uploads from outside the project that this job needs, and those of the last refusal
	within an hour. If there was no refusal, allow those of the project's Python environment.
	The permission is stored. Without a command, nothing is run.

*--dry-run*
	Show the sizes of the files that would be staged, and the rule that excludes each
	other path. Name the withheld credentials. If a file supplies options, also show the origin of each value. Nothing is
	uploaded or run.

*--json*
	Print one JSON object to standard output at the end. The job's standard output goes to
	standard error. See JSON.

*--quiet*
	Suppress gpl's own messages, except errors. Output files that are not downloaded are
	still kept.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# CLUSTER JOBS

*gpl* connects to the first peer that responds, in this order:

. The peers in *--peers*, or else in *GPL_PEERS*. If either is set, no others are tried.
. This machine's peer. If the machine belongs to a cluster, *gpl* waits up to 10 seconds
  for it.
. If you have no peer here and the _peers_ in *gpl.toml*(5) include an ssh:// entry, those
  peers and no others.
. The system worker, if you are in the group _gpl_ and have no peer of your own.
. With a key, the _peers_ in *gpl.toml*(5).
. With a key, any peer found by mDNS on the local network within 2 seconds.

If none responds and this machine has a key or belongs to a cluster, *gpl run* exits with
125. It never falls back to the private queue unless you pass *--local*.

A cluster job has the same output, exit code and output files as a plain run. It differs
in these ways:

- The job waits in the queue. *gpl run* prints the reason after one second on a terminal,
  and otherwise once after ten seconds.
- The job survives the exit of the client and a crash or restart of the peer. While the
  peer is down, *gpl run* prints a notice and waits, and no output is lost. A client
  connected over the network switches to any other peer it knows.
- Ctrl-\\, SIGHUP, SIGKILL or a lost connection detaches the client and leaves the job
  running. *gpl status* shows that its client is gone, and *gpl attach* reconnects.
- One Ctrl-C interrupts the job, and a second cancels it. One is enough if the job is
  queued or has *--retries*.
- If the cluster does not confirm a cancellation within four seconds, a background process
  (_gpl-cancel_) keeps trying for a day. A job that the cluster had not accepted is
  withdrawn. One that it had accepted may start in the meantime.
- Output files that were not downloaded stay in the cluster, and *gpl get* fetches them
  from any machine.
- PATH and LANG come from the peer that runs the job, except as described under PYTHON.
  A worker that is started or installed through ssh appends _~/.local/bin_ to its PATH.
- Only files that the job's machine lacks are transferred. The peer stores the files
  before the job starts. If a second machine is reachable, it receives a copy before the
  job is acknowledged. A *gpl run* with 1 MiB or more of files that can start immediately
  waits at most one second for that copy.

# ARRAYS

An array is one job with many tasks. Each task runs the command in its own copy of the
files, on any machine with free capacity. Resource options apply to each task. Short tasks
with consecutive numbers are assigned to a machine in batches. Your later jobs wait for all
tasks of an array unless they have a higher *--priority*; use %_N_ to leave capacity for
them.

The task number is in *GPL_TASK_ID*. With *--each-line*, the line is also in
*GPL_TASK_LINE*. For scripts written for Slurm, *gpl* also sets *SLURM_ARRAY_TASK_ID*,
*SLURM_SUBMIT_DIR* and others; see *gpl-sbatch*(7).

Output is printed in whole lines, each prefixed with its task number, as in *[17] done*. A
terminal shows a progress line instead; use *gpl logs* or *--output-dir* to see the
output. *gpl run* lists the failed tasks and exits with the code of the lowest-numbered
one, or with 0 if none failed. Ctrl-C cancels all tasks.

*gpl logs*, *wait*, *get*, *cancel* and *rerun* accept _JOB_._TASK_ and
_JOB_._FIRST-LAST_. *gpl exec* accepts _JOB_._TASK_.

Output and output files get a second copy on another machine. If no copy
is reachable, *gpl logs* and *gpl get* return the rest, name the tasks that are missing,
and fail. *gpl run* and *gpl attach* do the same when the array ends, and exit with 125
unless a task failed. Such tasks keep their outcomes; *gpl rerun --missing* selects them.

When a machine reboots, each of its task slots loses the running task and the next one.
During or just after very short tasks, a slot can lose up to 200. Tasks assigned just
before the reboot are also lost. The other tasks continue.

When a machine is lost permanently, all its unreported tasks are lost. That is up to two
seconds of work per slot, which can be hundreds of short tasks. *gpl status* shows the
count, but it is not known which of them had started. *--on-loss retry* reruns lost tasks
automatically, and *gpl rerun --failed* does so on request.

# FILES FOR EACH TASK

*--each-file* takes a glob as described under OUTPUT FILES, except that names with a leading dot
match only if it spells one. The matches are sorted by their bytes and numbered from 0;
*--array* selects among them. They must lie in the project, or behind a link in it. Ignore
rules and the staging limit do not apply to them.

For _in/a.avi_, *{}* is that path, *{dir}* is _in_, *{name}* is _a.avi_ and *{stem}* is _a_. They
are replaced in the command and in *--out*, with the quoting of GRIDS. All but *{}* are replaced
in *--env* too. A command without any gets the path as its last argument. The path is also in
*GPL_TASK_FILE*.

The directory before the first placeholder of *--out* exists in each task. Two files for which
*--out* gives the same path are refused. In the download, a placeholder matches any name.

*--skip-existing* skips a task if each *--out* with a placeholder has a file here. Times are not
compared. A file does not count if it was downloaded on this machine from a task that had not
succeeded, or if it matches the *--out* of several tasks. No task gets these files, but *--data* _JOB_:_PATH_ includes them, except for a grid.
The remaining tasks keep their numbers, unless that needs
more than 1,000 gaps. If none remains, *gpl* submits no job and exits with 0.
The job continues your newest sweep of its name and directory; see SWEEPS in *gpl*(1). *--no-stage* is refused.

In a grid, a task is skipped if a directory has the whole results of exactly its values, whatever
the number in its name. They must be from the same named sweep, even if its command has changed, or from the same command and *--env* under
no other name. A directory that
*gpl* did not download here counts only if its name spells out all values.

# GRIDS

A grid is an array whose tasks have named values. Tasks are numbered from 0. The last
*--grid* varies fastest, and the rows of *--grid-file* slowest. *--array* selects tasks by
number, and *--array %8* runs 8 at a time. *--dry-run* lists the first 10,000 commands.
Output lines start with the task's number and values.

## Values

_VALUES_ is a list, separated by commas. Each value is passed as written. An element of two
or three numbers, _START_:_STOP_[:_STEP_], is a range that includes _STOP_ if a step reaches
it. Ranges use exact decimal arithmetic, and _STEP_ defaults to 1 for integers. A backslash
makes the next comma, colon or backslash literal.

These likely mistakes are refused: a comma inside brackets or double quotes, a space around
a value, a range that never reaches its second value, an upper-case *$NAME*, and a leading
*~/*. *--grid* _NAME_*:=*_VALUES_ accepts them. It still splits at every unescaped comma.

```
--grid seed=1:3,10       1  2  3  10
--grid p=0:0.5:0.25      0.00  0.25  0.50
--grid day=08:10         08  09  10
--grid 'v=16\\:9,a\\,b'    16:9  a,b
```

A file follows TABLES in *gpl*(1). An empty cell is empty text. A JSON value that is not a
string is passed as written. A lone object with a list must be in brackets, as *[{...}]*.

Every row needs a value for each column that the command uses, by its placeholder or by the
name of its variable. Other columns cause no error, and their ambiguous cells are passed as
written. A name or a cell that cannot be a variable is skipped with a warning. If the
command names no column, all columns with valid names count as used.

## Substitution

*{*_NAME_*}* is replaced in the command, in the arguments of a batch script, and in the
job's variables, except secrets. It is an error in other options, such as *--out* and
*--checkpoint*. Each value is also in a variable: that of *batch-size* is
*GPL_GRID_BATCH_SIZE*.

An undeclared name in braces is refused if it resembles a parameter, or if the command leaves
a *--grid* unused. A name of several letters is also refused as a whole argument or value,
as in *--seed={seed}*. So is a format, as in *{lr:.3f}*. To pass such text, make it a value:
write *{text}* and add *--grid 'text:={lr:.3f}'*. Other names are left unchanged, with a
warning, and so is *${*_NAME_*}* without one.

An empty value is an empty argument. *{*_NAME_*?}* is like *{*_NAME_*}*, but an argument that
consists only of it is left out if the value is empty. In a shell script, it must be unquoted
for that.

```
gpl run --grid amp=--amp, -- python3 train.py '{amp?}'
```

A value is never split into several arguments. In the script of *sh -c*, *bash -c* and
other POSIX shells, *gpl* quotes it as needed, whether or not the placeholder is in quotes.
A value with special characters is refused where quoting cannot protect it:

- In a script with *eval*, arithmetic, backquotes, a here-document or a nested interpreter.
- In any script, if the value has a command in brackets, as in *a[$(x)]*.
- In inline code, as with *python -c*, *perl -e*, *awk* and *sed*. For *sed*, a space and
  a possible delimiter are special too.
- In the command of a program that starts a shell, such as *ssh*, *su* and *watch*.

Read the variable there. *gpl* recognizes these programs by name, and cannot know whether
another program evaluates its arguments.

## Output files

*--out* and *gpl get* put each task's files into a directory such as *07_lr=0.1_seed=2*,
whose name the task has in *GPL_TASK_NAME*. Patterns match the paths inside it. The task
number makes the name unique. Special characters become hyphens, a value keeps its last 32
characters, and parameters beyond 120 characters are left out. With *--no-stage*, all tasks
write to the same directory, and must choose different file names themselves.

A point that is downloaded again keeps its local directory, even if its task number has changed. If
the name belongs to another point or sweep, it gets a suffix with the job's name or number, as in
*0_seed=1@sgd*. An unnamed job replaces the results of an unnamed one with the same command and *--env*.

*--data* _JOB_:_PATH_=_NAME_ stages the files of a grid's tasks as
_NAME_/_DIRECTORY_/_PATH_. With _JOB_._TASK_, it stages that task's _PATH_ as _NAME_.

If a grid has more than 32 KiB of values, the rows of *--grid-file* are stored with the job's
input files. They are then not part of directory names, and are shown only as long as those
files are kept.

# PORTS

A job with *--forward*, and each replica of a service, is given a TCP port. *gpl* sets
*PORT* and *GPL_PORT* to it, and replaces *{port}* in the command, its arguments and the
values of *--env* and *--env-file*. The shell's *${port}* is left unchanged.

The port is a free one from 12000 to 19999, with these exceptions:

- A cluster job gets the _PORT_ of *--forward* if that is at least 1024 and free on its
  machine. Otherwise a message on its standard error names both ports. On your own
  machine, the forward itself occupies _PORT_.
- A service with *--port* gets that port.

# RESOURCES

A job that no machine could run even when idle is rejected with exit code 125 before any
files are copied. The message lists every reason and the closest match. A job that must
wait for a GPU reports who holds it.

*gpl* never assigns one GPU to two jobs on a machine, even if they belong to different
users, unless both use *--gpu-share*. It holds a lock for each device under _/run/lock_,
or else _/tmp_, until the job's last process has ended. A GPU in MIG mode is assigned by
slice, one slice per job.

A job gets the least used GPUs that meet its requirements, and among those the least
capable. Use is compared in eighths of a card's memory. On a machine with up to 16 free
NVIDIA cards, it then gets the best-connected set: NVLink, then a PCIe switch, then a NUMA
node. A job with several GPUs prefers a machine that has no faulty NVIDIA card.

A GPU is _busy_ when programs outside *gpl* hold more than half of its memory. A job without
*--gpu-share* does not take a busy GPU while the cluster has enough suitable ones that are
free or held by jobs that will end. Otherwise it starts there with a
warning. Services and actors are not expected to end. Neither is a job while a job that it
submitted, or a service that it uses, waits for a GPU. See *busy_gpus* in *gpl.toml*(5).

The private queue gives a job only the NVIDIA cards in a non-empty *CUDA_VISIBLE_DEVICES*, unless
*devices* is set in *gpl.toml*(5). Indexes are those of nvidia-smi. It ignores a worker's drains.

A job waits for a GPU that is faulty or drained, or whose driver does not respond, if the
worker has seen that GPU work or offers it by name. A task whose GPU becomes unfit before
it starts is queued again, and uses no retry.

If tasks of an array fail on one GPU or machine while others succeed or keep running
elsewhere, that place gets one trial task at a time, from the end of the array. After the
second failure in a row it pauses for 1 s, then for 10 s and for 1 minute. From the fifth on
it pauses for 5 minutes to 5 hours, depending on how many trials have failed. More failures are
tolerated if tasks also fail elsewhere. A retry waits at least 30 s for another place. One
success ends the pauses. They never apply to other jobs, or when the array has no other
place, or once it fails in 256 places. Tasks that were assigned before the first failure
was reported still run there.

A job gets only GPUs that its framework build supports. *gpl* compares the build's CUDA or
ROCm version with the driver, and its architectures with each card. It checks the
frameworks that the job names, or else the first GPU build among torch, jax, tensorflow,
mlx, cupy, onnxruntime and tensorrt in its environment. *--no-build-check* and, for
ROCm builds, *HSA_OVERRIDE_GFX_VERSION* turn this off. See FRAMEWORK BUILDS in *gpl-devices*(1).

Beside a discrete card of an acceptable kind, an integrated GPU is assigned only with
*--gpu-model*. A card in exclusive compute mode is shared only through MPS.

*GPL_GPUS* lists the assigned devices. *gpl* selects them by setting
*CUDA_VISIBLE_DEVICES* with *CUDA_DEVICE_ORDER=PCI_BUS_ID*, *ROCR_VISIBLE_DEVICES* with
*HIP_VISIBLE_DEVICES*, or *ZE_AFFINITY_MASK* with *ZE_FLAT_DEVICE_HIERARCHY=COMPOSITE*. A
job that ignores or changes them can use GPUs assigned to other jobs, unless its worker
has *hide_other_gpus*; see *gpl.toml*(5). *gpl* warns of options that overwrite them: *--num_gpus*,
*--include* and *--exclude* of deepspeed, and *--gpu_ids* of accelerate. Beside an AMD card, an
NVIDIA job gets the same value in *HIP_VISIBLE_DEVICES*, as Ray requires. An Intel card with two
tiles is one device.

## The check of framework builds

A job without an environment is not checked. *HSA_OVERRIDE_GFX_VERSION* in your
environment, in *--env* or on the command line turns the check off, unless the environment
that you send has no ROCm build. If only a script or the worker sets that variable, pass
*--no-build-check*.

gpl reads these files and imports nothing. *gpl devices --json* shows the result as
*backend_version* and *architectures*. A value that is unknown rules nothing out.

CUDA or ROCm version
	*torch/version.py*, TensorFlow's *build_info.py*, the package's name or version, or else
	the CUDA or HIP library that torch's and onnxruntime's shared libraries link against.

NVIDIA architectures
	torch's *ATen/cuda/CUDAConfig.h*, TensorFlow's *build_info.py*, or else the table in
	*gpl-devices*(1).

AMD architectures
	The rocBLAS files that a torch wheel bundles.

# PROGRAMS

A machine declines a task if it lacks _COMMAND_ or a program of *--needs*, the interpreter of
such a script, or a library that the Linux loader requires. The task then waits for another
machine, and uses no retry. If every reachable machine that fits declines, the job ends with
exit code 127, unless a drained or unreachable one has already run a task of it. The test happens when a task starts, so *--explain* ignores it.
Only *--needs* counts for batch scripts, functions, sessions, and a
_COMMAND_ that is a placeholder or a wrapper such as *uv run*.

*gpl run* and *gpl wait* warn if the tasks of an array ran different builds of these programs.
Scripts, shells and libraries are not compared.

If _COMMAND_ is an uploaded CUDA program, the job waits for a card and a driver that it was
built for. If the cluster has none, *gpl* warns and uses any. The GPU code of shared libraries
is not read. *--no-build-check* turns this off.

# PYTHON

A job's own Python environment is the one that is active when it is submitted. *gpl*
checks these in order:

. The project's environment, if _COMMAND_ starts with *uv run* or *pixi run*.
. *VIRTUAL_ENV*.
. *CONDA_PREFIX*, except that a _.venv_ takes precedence over conda's base environment.
. The _.venv_ of the current directory, or of the enclosing project with a
  _pyproject.toml_.
. The default environment of the enclosing pixi workspace. It takes precedence over
  conda's base environment too.
. The python3 on PATH, if it belongs to pyenv or a virtual environment.

The environment's _bin_ directory comes first on the job's PATH, and *python* works even
if the environment has only *python3*. The environment is not part of the staged
directory. _.venv/bin/python_ works as _COMMAND_, but a script that activates _.venv_ does
not.

A machine already has the environment if it has one, at any path, with the same minor
version of Python and the same distributions, versions, recorded file hashes and commits.
If a machine that could run the job lacks it, the environment is uploaded. Later jobs
upload only what changed. The uploaded copy is read-only and uses that machine's Python of the same minor version. Conda
environments and uv's Python builds include their interpreter. System libraries are not
uploaded.

In a project's own environment, *uv run* starts its command directly and installs nothing.
If it starts _COMMAND_ and _.venv_ lacks a package, see Lock files below. Anywhere else, as in a script, it exits with 125
if the machine's uv would install a package, and warns if there is no uv to check that. *--no-sync* skips that check.
With *--with*, *--env-file* or *UV_ENV_FILE*, it runs the machine's uv on that environment. With other
options that install packages or select a project, and for all other uv commands, it runs
the machine's uv unchanged. *pixi run* is removed from _COMMAND_ if a program of the
environment follows it. If pixi would update the environment first, the worker's pixi runs it instead.

A conda or pixi environment is activated before the job starts, and an uploaded copy is
relocated. Activation may take 30 seconds and set 128 KiB of variables. The activation
tables and scripts of a pixi manifest may have 16 KiB.

Editable installs are uploaded with their source, subject to its ignore rules. Those
inside the project are imported from the job's copy. *GPL_FOLDER* is the job's directory.

A machine cannot run the job if the environment is built for another architecture, if its
wheels need a newer C library, or if the matching Python is missing. The job is rejected,
with the reason, if no machine is left. Without a lock file, *gpl run* and *gpl submit* then print
commands that use a similar environment on a worker, or *uv run --isolated*.

*--framework* is checked against the job's own environment only. The exception is a pyenv
environment that lacks the framework, which is skipped with a notice. A GPU job is
rejected if its environment has GPU builds of frameworks such as torch or JAX and none of
them supports the GPUs. The message names an environment on the worker that does. A
CPU-only build is rejected only if the job names it; otherwise *gpl* warns.

An environment that needed no upload is used in place. If its packages change before the
job starts, the job starts with a warning on the submitting machine, and does not start on
any other.

A queued job still imports the submitted copy of each editable install there, through the
directory _.gpl/python_ at the front of its PYTHONPATH. A source outside the current
directory is staged for this if it has at most 256 MiB; otherwise *gpl* warns. A module
that ignore rules exclude is imported from the original package, but data files need *--stage*.
If the command, or a shell script, Python script or makefile that it names, replaces PYTHONPATH or runs
*python -I* or *-E*, the environment is uploaded instead, as for another machine. If it cannot be, or a package has
ignored files, *gpl* warns that the job will see later edits. A Python process of the job puts the
directory back when it replaces PYTHONPATH for a child, and warns if the child's command line drops it. A plain run
starts at once, and imports the originals.

If those sources were edited before the job starts, its PATH also gets stand-ins for the environment's Python
and scripts, which import the copy without PYTHONPATH. They end with the job, so store *sys.executable*
instead of the output of *which python*. Jobs with *--nodes*, sessions and functions get none.

A file that you edited by hand in site-packages does not make two environments differ.
With the machine's own Python, *torch.compile* needs Python.h (Debian: python3-dev). gpl
prefers an interpreter that has it, and otherwise warns.

## Lock files

With *--environment* _uv.lock_ or _pixi.lock_, each machine builds the environment with
*uv sync --frozen* or *pixi install --frozen*, in the owner's job cache (see *gpl-data*(1)). The tool
must be on the job's PATH, or in _~/.local/bin_, _~/.pixi/bin_ or _~/.cargo/bin_. On a machine that
lacks the tool or the job's *--worker-data*, the build fails at once and the job goes to another
machine. It fails if none is left. The lock file and its local packages must be inside the project.
In a member of a uv workspace, _uv.lock_ means the workspace's, and that member is installed.
The lock file may have 64 MiB. If your uv or pixi finds that the manifest has changed, the job is
refused.

Up to 64 names after a colon select uv's extras and groups. For pixi, one name selects the environment.
The corresponding options of a leading *uv run* or *pixi run* count too. uv chooses the version of
Python, as by _.python-version_, but a function gets that of the caller's virtual or conda environment,
because it may be sent as bytecode. Such a function shares the environment of commands only if
_.python-version_ names the caller's minor version, as in 3.11 or 3.11.9. Otherwise uv's choice is
not known before the build.
*--framework* is checked against the versions in the lock file. Framework builds are not checked
against GPUs and drivers.

Editable packages, and with pixi all local ones, are imported from the job's copy. The tool installs
editable ones with their build backends, which fix a dynamic version at that time. Files that a backend writes into
the project are not kept. With meson-python or scikit-build-core, if a backend fails, or if they are not editable,
they get only the scripts and entry points of their _pyproject.toml_, and a dynamic
version reads as 0.
uv builds any other local package into the environment.

A new environment is built when one of these changes: the lock file, the selection, the
*tool.uv* tables, _.python-version_, the entry points, an editable package's _pyproject.toml_,
_setup.py_, _setup.cfg_ or a file, variable or commit in its *cache-keys*, a local package that uv builds, or
the job's *UV_PYTHON* and *UV_NO_* variables. If a package has to be built, the job's compiler settings
count too, such as *CC*, *CFLAGS*, *CMAKE_ARGS*, *CUDA_HOME*, *FORCE_CUDA* and *TORCH_CUDA_ARCH_LIST*.
The tool then does not reuse the wheels that it compiled with other settings. An environment that no job uses can be evicted, and is built again.

A build gets the worker's compiler settings, and its proxies unless they contain a login. If a GPU job has a
package without a wheel, a change of those settings, or of nvcc or hipcc, causes a new build too.
The tool gets a separate cache for the machine's settings, unless *UV_OFFLINE* or its own
variable for the cache is set. If it then cannot download the packages, the build warns and uses the usual cache.

A build sees the machine's GPUs without holding one. With *hide_other_gpus*, it holds one of the job's GPUs if a
package has no wheel. Such a build is never preempted.

The build is a job of the same owner that reserves no CPUs or memory, and may take 4 hours. If it fails or
is cancelled, the attempts that waited for it fail with exit code 125. *--retries* repeats the build,
except in an array. A build that is lost with its worker gets three attempts. If the update of a
service needs the old replica's GPU, that replica stops before the build. To avoid the pause, first
run any job with the new lock file on that machine.

*gpl* uses the project's _uv.lock_ or _pixi.lock_ by itself in
two cases:

- No machine can run the job's own environment, because of its platform, C library or Python
  version. The environment must be the project's, or have only packages of _uv.lock_. Installed
  extras and groups are kept, unless the project declares conflicts. *gpl* names the extras that it
  leaves out for that reason, or because their packages are only for some platforms.
- _COMMAND_ is *uv run* without *--no-sync*, and *uv sync --dry-run* would install a package in
  _.venv_, or replace its Python. Installed extras and groups are kept, and *gpl* names any further
  package that differs. The job uses _.venv_, with a warning, if the build fails. It is refused if _.venv_ also has
  packages that _uv.lock_ does not list, or if uv would only build an editable package again.
  A machine without uv passes the job on to another if it can, except with *--nodes*.

The job is refused if the lock file does not match the project's dependencies, unless _COMMAND_ has *--frozen*.
That check never starts a build backend. If uv would need one, for dynamic metadata that is not in its
cache, a warning says that the file was not checked.

If your machine has no uv with *--dry-run*, or the interpreter of _.venv_ is a file inside the project, *gpl* reads
_uv.lock_ itself. It then does not compare conflicting extras, editable packages or those for some platforms.

## conda and pixi

The worker activates a conda or pixi environment before the job starts. It sets the stored
variables (*conda env config vars*), and runs the scripts in *etc/conda/activate.d*, in bash
and outside the job's directory. The worker's *pixi shell-hook* then activates a pixi workspace in
the job's copy. Without pixi, with *--no-stage* and for functions, gpl runs the *activation* tables
as the submitting machine read them. In the last two cases, scripts do not know their own paths, and
gpl warns if one uses BASH_SOURCE. *--env* overrides the result, and activation cannot
change which GPUs the job sees.

An environment without Python is uploaded too, unless *pixi run* would update it first,
and follows the job's Python on PATH. gpl takes the
one that *--environment* names, that of *pixi run*, *CONDA_PREFIX*, or the default one of the pixi
workspace. If *--environment* names a conda environment or is *none*, there is no other. On a
machine with another platform, an older C library or too little disk space, the job runs without it and
gets a warning. So it does if the upload is refused, or needs *--trust-project*.

A job whose Python is a virtual environment or comes from _uv.lock_ may also have an active conda
environment with Python. That one is uploaded in the same way if *--needs* names one of its programs,
or if _COMMAND_ is the name of one that the virtual environment lacks.
No further environment is sent, such as conda's base, a stacked one, or one beside pixi's.

A cluster job that calls a program of an active environment which was not sent runs your original if its
machine has that path. Otherwise it prints the program's name, and ends with SIGTERM. For conda's base, this
covers only _COMMAND_ and the programs of *--needs*. With *--environment*, the job gets the worker's programs.

In a transferred environment, the worker replaces the original path wherever the installer
wrote it, in text and binary files. It misses a path that was written through a symbolic
link, and files that pip installed, except scripts.

# CONTAINERS

A machine prefers apptainer, then singularity (SingularityCE 3.10 or newer), podman and
Docker. *container_runtimes* in *gpl.toml*(5) changes the order, and turns Docker on for a
worker. Below, apptainer also stands for singularity. The value of *--image* limits the
choice:

A name such as ubuntu:24.04, or a docker:// URI
	Any runtime. The worker pulls and caches the image, which counts as run time.

An oras:// or library:// URI
	The same, with apptainer only.

localhost/NAME
	podman or Docker, from its own storage.

A local file
	apptainer. The file is uploaded once and cached, as with *--data*.

A directory, or an absolute path that does not exist locally
	apptainer, with that path on the worker. With *--no-stage*, this applies to files too.

A value is a path if it starts with a slash or a dot, or ends in ".sif". An uploaded image
is *.gpl/image.sif* in the job's directory.

- The command replaces the image's entry point. Your Python environment is not sent, and
  *PYTHONNOUSERSITE* is 1.
- The job's copy, its *TMPDIR* and the home directory of the worker's account are
  mounted at their usual paths. apptainer also shares _/tmp_, and its images are
  read-only.
- The job has its usual variables, but *PATH*, *LANG* and *LD_LIBRARY_PATH* are the
  image's unless *--env* sets them. apptainer does not let a job change *HOME*.
- The container shares the worker's network and, except under Docker, its processes. So
  *{port}*, signals, limits and measurements work as usual. An image adds no isolation.
- podman and Docker get only the job's GPUs, except under WSL2. apptainer has the same
  device nodes as a job without an image.
- For NVIDIA cards, podman needs version 4.1 and a file from *nvidia-ctk cdi generate*. Docker needs
  the NVIDIA Container Toolkit, and version 28.2 if that is in CDI mode.
- podman and Docker get no InfiniBand devices.
- *gpl* does not know the architecture of an image in a registry. In a cluster of several
  platforms, pass *--platform*.
- With *--nodes*, each node has one container for its launcher, its ranks and *gpl rsh*.
  The *gpl* binary is mounted
  into the container, so it must be the static build. The image must contain the launcher. Raise
  *--start-timeout* if a node must first pull a large image.
- *gpl exec* starts another container of the same image, with the same mounts, except in a
  session. A *--notify* command runs outside the image.
- Under podman the command runs as the container's root, which is the worker's account. A
  command that a signal kills is reported as exit code 128+N, and its resource use is
  known only from samples.
- Rootless podman cannot run in a job's private mounts. A worker with *isolate_jobs*, or a
  rootless one with *hide_other_gpus*, offers neither podman nor Docker. Its apptainer
  needs user namespaces, and under the system worker a _/dev/fuse_ that every account can open.
- podman that runs as root creates its own cgroup, outside the job's limits.
- The names of podman's containers start with "gpl-". One remains if its job's supervisor is
  killed, or if podman takes over 30 seconds to remove it.

The runtime inherits *APPTAINER\_\**, *SINGULARITY\_\**, *CONTAINERS\_\**, *DOCKER\_\**,
*XDG\_\**, *REGISTRY_AUTH_FILE* and the proxy variables from the worker.
An isolated job inherits only the proxy
variables. A job can add its own with *--env* and *--secret*.

If the runtime cannot start the command, the job ends as *failed to start*, with the
runtime's message. The exit code is 127 for a missing command, 126 for one that is not
executable, and otherwise 125. With *--tty* or *gpl exec*, you get the runtime's own
message and exit code instead.

## Tests of the runtimes

A worker tests its runtimes in the background when it starts, and repeats a failed test at
intervals of up to 5 minutes. Until the first result, a job with an image can be assigned
to the worker, but does not start. No test needs
an image or a network, and each command gets 30 seconds.

apptainer
	Sets up an empty container. For NVIDIA cards, it does so again with *--nv*.
	*gpl doctor* warns if the linker's cache lacks _libcuda.so_.

podman
	Runs *podman info*. For NVIDIA cards, an empty container must resolve the CDI devices.

Docker
	Runs *docker info*. For NVIDIA cards, it must list their CDI devices if
	*nvidia-container-runtime-hook* is not on the *PATH*, or is in CDI mode.

A runtime that fails only the second test gets no job that may use NVIDIA cards. On a
machine that also has other cards, name their kind with *--gpu*.

## Docker

- The daemon must run as root on the same machine. Docker Desktop, rootless Docker and a
  remote *DOCKER_HOST* are refused.
- The command has the user and the groups of the worker or the plain run, and no
  capabilities. The image's _/etc/passwd_ may not know that user.
- The *gpl* binary is mounted as the container's process 1, so it must be the static build.
  The daemon must be able to reach it and the job's directory, which NFS with root_squash
  can prevent.
- The container ends when the command does. Background processes get extra time only within
  the grace period of a job that is being stopped. The container also ends if the job's
  supervisor is killed. A SIGKILL just as the container is created can leave it in the
  state "created", with a name that starts with "gpl-".
- Only SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGURG and SIGXCPU
  reach the command. A command that a signal kills is reported as exit code 128+N.
- *gpl* does not measure the container's CPU and memory use. A worker that enforces limits
  has Docker enforce them, and one that only warns does not warn.

# STAGING

A job runs in a copy of its _project_: the git work tree, else the directory of the project
file (see *gpl-job*(5)), else the current directory. A home directory or _/_ is never the
project of its subdirectories. The job starts in the copy of the current directory, called
the _job's directory_. The project keeps its name, and its parents are empty.

The copy is taken when *gpl run* starts,
so later edits do not affect the job. On a file system with reflinks, such as Btrfs or
XFS, the copy shares blocks with the original. On a terminal, a slow upload shows its
size, rate and remaining time.

Each path of the project is _sent_, _absent_ or _withheld_. *--dry-run* shows which. The first
rule that matches decides:

. Sent: what *--data* names.
. Absent: what _.gplignore_ excludes, and the ignored paths that are environments or caches, or
  that *--checkpoint* names.
. Withheld from a cluster: untracked files that are credentials by their names, such as _.env_,
  or by a private key or token in a settings file of up to 16 KiB. At most 1,000 files are read.
. Absent from a grid, or a job with several tasks: untracked files that *gpl* has downloaded from a job of
  the same program, so that a sweep starts fresh. Your own files that a job changed are sent. The program is the command's words from its
  script or *-m* _MODULE_ on, up to the next option, _KEY_=_VALUE_ or placeholder.
. Withheld: the directories that a download has created for the results of tasks.
. Sent: tracked files as they are on disk, untracked files that git does not ignore, and empty
  files and directories. Within the staging limit, also an ignored path that an argument names, and
  ignored files that *gpl* has downloaded. In the private queue, a job with one task gets the other
  ignored files too, smallest first, up to 5,000 files and 100 MiB.
. Withheld: everything else.

In a home directory and in _/_, only *--data* is sent, and only the top level's names are withheld.

*git ls-files* decides what is ignored, and runs no programs that the repository configures.
Submodules and nested work trees use their own rules. Outside a work tree, or if git is missing or
rejects the directory, the _.gitignore_ files apply. _.gplignore_ files have their format and
override them: a pattern makes a path absent, and a *!* pattern sends it at any size. Those of parent
directories apply up to the project's top. Sockets, FIFOs, devices and unreadable files are
skipped with a notice. For _.git_, see GIT.

Outside the current directory, files with a git filter other than lfs or nbstripout are withheld,
because git may have decrypted them. If the rest of the project exceeds the limit in *gpl*(1), its
untracked files are withheld, and if necessary all but those that git needs. Editable installs,
PYTHONPATH directories and a lock file's local packages are still sent.

*--data .* sends the whole current directory. If the files that are sent by default exceed the
staging limit (see LIMITS in *gpl*(1)), *gpl run* lists the largest directories and exits with 125.

A symbolic link that is given to *--data* and points outside the directory is replaced by
a copy of its target, and so are the links that lead out of that target.
If _PATH_ lies behind such a link, only that part is copied. Any other link out of the project stays a link on a
machine that has the same directory, or for a tracked link the same path. Elsewhere its target is withheld.

An interrupted transfer resumes, and workers that need the same files download from each
other. In a cluster job, an input file may have other hard links, so compress it with
*gzip -f* or *xz -f*.

Files keep their permission bits and modification times. A file that changes while it is
being copied is staged as it was read, with a warning.

gpl detects a changed file by its size and times. Repeated writes through a memory mapping,
such as *numpy.memmap*, may change neither, and the job then gets the earlier content.
Flush the mapping before each submission, or *touch* the file.

A worker mounts a copy of more than 20,000 files or 256 MiB as an overlay, if the system allows
it, so that only modified files are copied. The threshold is 200 files or 8 MiB if the overlay
needs no user namespace, or if the job has one anyway, as when its copy is mounted at the project's path.
The project's other files normally do not count. *overlay = false* in *gpl.toml*(5) disables
overlays. An overlay has two visible effects:

- *rename*(2) of a staged directory fails with EXDEV. *mv*(1) handles this.
- Unless the worker is root or the system worker, the job runs in a user namespace. It keeps its
  user and its group permissions, but other users' files appear to belong to nobody, and set-user-ID
  programs such as sudo gain no privileges.

## Withheld files

A job sees the name, size and time of a withheld file. Opening it for reading, renaming or linking it stops the job
with exit code 125 and no retry. So does opening it for writing without truncating or appending, and changing its mode.
The job may replace or delete it, or append to it; see OUTPUT FILES. A job with *--tty* and a
session are not stopped: the read is reported, and finds an empty file, or filler before appended text.

On a terminal, *gpl run* then asks whether to send or hide the path, records the answer in
_.gplignore_, and starts the job again. The files of a stopped job are not downloaded, except those
that *--out* names in an array. *gpl get* fetches them.

A job sees at most 1,000 withheld paths beside the files that are sent, and 300 names below those.
A directory beyond that limit has only a sample of its names, numbered ones last. If git ignores it, listing it counts
as a read. Opening one of its other files fails as if that did not exist.

A worker that cannot observe reads, such as a Mac, refuses a job that has withheld files. On NFS, and
after an append, the job is stopped just after the read instead of before it. Its latest output, its appended text
and the files that it changed from a second before the read are then discarded.

## Prefetching

While its GPUs are busy, a worker fetches and unpacks the files of up to four queued GPU jobs that
it will probably run next. This covers the directory, *--data*, an uploaded environment, and the
checkpoint of a job with one task. The job stays in the queue, and may still run elsewhere.

A prefetch pauses while the worker fetches the files of an assigned job. Each transfer or unpacking
takes at most a quarter of the free space above 15% of the disk, or above 15 GiB if that is less.
Below that mark, the prefetched files are deleted. After four wrong guesses, the worker stops until
it gets another GPU job. See *prefetch* in *gpl.toml*(5).

# ABSOLUTE PATHS

On a machine that does not have the project's directory itself, the copy is mounted at the
project's path, for this job only. The mount hides what the worker has there, such as an old clone,
except the job's environment and *--worker-data*. It needs *--image*, the system worker, or a Linux
worker that is root. Any other worker needs a user namespace, with the effects described above.
Other absolute paths refer to the worker's disk, and files there are not output files.

The job runs at another path if the mount is impossible, and for a Python
call, which would lose its warm interpreter. But if another directory is at the project's path, or
an argument, variable, link or file of the job contains that path, the worker mounts the copy or
declines the job. The system worker cannot mount it below another account's directory in a place
that everybody can write to, such as _/tmp_. With *--no-same-path*, only a worker that has another directory there declines it.

In the private queue and on a shared disk, the project's path leads to the project itself, and a
program that stores its own directory stores that of one attempt. A later job cannot write there.
*--same-path* mounts the copy on these machines too. No option may then name a place in the job
above the project, and the project cannot be a home directory. The copy is also mounted there if the
command names a staged program whose RPATH or RUNPATH lies in the project.

If the shell's $PWD leads to the project through a symbolic link, that path is replaced by the real
one in the arguments and *--env* values of a cluster job. Files that contain it are not changed.

# GIT

In the copy of a work tree, *git rev-parse*, *describe*, *status*, *log -1*, *diff*,
*submodule status* and *remote* give the results that they gave at submission. They also
show the job's own edits. GPL_GIT_COMMIT is the commit at
HEAD. GPL_GIT_DIRTY is 1 if a tracked file was modified, and 0 otherwise.

For this the job gets a minimal _.git_ directory at the top of the work tree. It never counts
as output, and contains:

- the names of all tracked files;
- the commits back to the nearest tag and to the upstream branch, without their files;
- the committed content of modified files, up to 16 MiB;
- the committed content of other staged files of up to 1 MiB, smallest first, up to 16 MiB in
  all, where each file counts as at least 1 KiB;
- the remotes, without passwords or tokens;
- the rules of _info/exclude_ and of your personal ignore file.

Commands that need more, such as *log -p* and *checkout*, fail. Use *--data .git* to
send the whole repository. As in a shallow clone, *log* _FILE_, *blame* and
*rev-list --count* treat the oldest included commit as the first one.

If the job edits a file whose committed content is absent, *diff* reports it as a binary file;
if it deletes one, *diff* fails. The content of unmodified files is left out while a
_.gplignore_ excludes a modified one. Tracked files that were not staged count as unmodified.

*status* lists only the untracked files that the job sees. A link whose target is withheld looks like
that file or directory, so a tracked one appears modified.

Each submodule gets its own minimal _.git_. Filters configured by the repository are not
run, so a file that needs one may appear modified.

# CHECKPOINTS

With *--checkpoint* _DIR_, the directory is copied to a second machine at each
*--checkpoint-every* interval and when an attempt ends, unless it is lost. A copy waits for a
pause in the job's writing. It is skipped, with a warning, if it would take disk space that the
job needs. An empty _DIR_ never replaces a checkpoint. *gpl status* _JOB_ shows the last copy,
and *gpl get* downloads it.

With a dot or a glob, the checkpoint has the matching files that the job has created, changed or
deleted, except for _.git_. They are restored on top of your current files.

Later attempts and *gpl rerun --resume* find the checkpoint on any machine, with its files and
directories in their order of mtime and ctime. The files that *--out* names are in place too.
Without *--out*, a job with a directory gets its other output files of up to 16 MiB, 64 MiB in
total. A log can then repeat the rows after the last save. For the job's path, see ABSOLUTE
PATHS.

A _save_ is a run of writes without a pause of 5 seconds, or a quarter of the interval if that is
less. After any failure, the last save is dropped if one of its files was still open, or if it
has fewer files or a quarter fewer bytes than the similar save before it. It moves to
_gpl-interrupted_, with the directories that it created. Earlier saves stay, unless it has
overwritten them; the last copy then takes their place. A rename completes only the renamed file,
and a file that has only grown always counts. On macOS, and beyond 1,024 directories or 100,000
files, *gpl* judges by modification times, which is less exact.

Until the job succeeds, the _previous generation_ is kept too, while the disk has room for three
more saves. Changes to logs and status files do not displace it, nor does an attempt that fails
within 10 minutes of resuming. See *--generation* in *gpl-rerun*(1).

*--data* _JOB_:_DIR_ passes the checkpoint to another job. If _JOB_ failed before it saved, that is
the checkpoint from which _JOB_ started, if any.

Each array task and each node has its own checkpoint. A node without one gets that of node 0.
With a dot or a glob, it gets the changes of node 0 and then its own.

# OUTPUT FILES

The output files of a job are the files and symbolic links anywhere in its copy that were
created or changed after the command started. Changes are detected by ctime, so a change
that preserves the size and modification time is also found. So are the files of a renamed
directory. Sockets, FIFOs and Python's \_\_pycache\_\_ directories are not included.

When the job ends, even if it fails, *gpl run* downloads every change inside the project: output
files, new directories with their times, and deletions. *gpl-get*(1) has the rules for deletions and
for appended text. If a file does not arrive, the exit code is 125. Ctrl-C ends the download, and
*gpl get* completes it. There are three exceptions:

- A grid, a service, a session and a Python call download only what *--out* names.
- A path that several tasks or nodes wrote with different content stays in the cluster, and is listed.
  If *--out* names it, the exit code is 125.
- If the job ran on a machine with the role worker, a change to a file that it received needs
  *--out*. Otherwise the file stays as it is, and the exit code is 125.

If the command succeeds, but a path without wildcards that you gave to *--out* does not exist in its
copy, the task fails with exit code 125. With a placeholder, and in a grid, each task must have its
path. The project's defaults are exempt.

Two cases leave the job's outcome unaffected, and only *gpl run* and *gpl attach* exit with 125. One
is a missing path that any of several tasks, nodes or resumed attempts could have written. The other
is a file that the job left unchanged, while all its output files lie outside *--out*.

A symbolic link whose target is an absolute path inside the job's copy is saved as a
relative link, so that it works after a download. The same applies to checkpoints.

A file or directory whose relative path is longer than 4,095 bytes cannot be saved. *gpl*
names it and saves the other files. A job that succeeded then exits with 125.

The _PATTERN_ of *--out* is a shell glob, relative to the job's directory. \* and ? match
characters within a name, [a-z] matches one of a set, and \*\*/ matches any number of
directories. For example, \*.png matches only at the top level, and \*\*/\*.png matches at
every level. A pattern that matches a directory selects everything below it, and a single
dot selects the job's directory. A pattern with a wildcard need not match.
For paths with ../, see PARENT DIRECTORIES in *gpl-get*(1).

Each download atomically replaces the local file of the same relative path, with
these exceptions, which are all reported:

- Changes to an existing git repository, and files that make git run programs, are left out
  unless your pattern names _.git_. See GIT REPOSITORIES in *gpl-get*(1).
- If the local file changed while the job was queued or running, the job's version is
  saved beside it as _NAME.gpl-JOB_.
- If the job never had the local file, and *gpl* did not download it, it is renamed to
  _NAME_*.gpl-*_JOB_*-local* first.
- If the path leads outside the current directory through a symbolic link that is not
  allowed, the file is not written. It remains available to *gpl get*.

A link is allowed if a pattern of your own names it before any wildcard, git does not track
it, and *gpl* did not download it. *gpl* marks the links that it creates in the fraction of
their modification time, so a link whose time has no fraction is not allowed. Links that
*gpl* 0.2.0 downloaded have no mark. *--follow-links* allows every link. A staged link that
*--out* names is removed from the job's copy if it leads nowhere on the worker.

A virtual, conda or pixi environment that the job built is stored, but not listed. It is
downloaded only by a pattern that names its directory, or a path in it, without a wildcard.

If the local disk is full, *gpl run* waits up to 30 seconds for space to download the
files.

*gpl run* lists the output files that it did not download, and *gpl-get*(1) fetches them.

A task's files are hashed and synced to disk before its outcome is reported.
They get a second copy on another machine, as long as 15% of its file system or 15 GiB stays free.
Those that *--out* names come first, then the smallest 256 MiB, and then the others if they all fit. Downloaded files remain stored. They and second copies are deleted
early when less than 10% of the file system, and less than 10 GiB, is free.

Files that *--out* has delivered are also deleted when the cluster forgets their job. That
happens after 20,000 later jobs have ended, or after a week if a disk needs the room. A job with
other stored output files is remembered until those are deleted. Files are not deleted for
space while an unfinished job depends on their job. An administrator can change these
limits; see *gpl-history*(1).

# ENVIRONMENT OF A JOB

A job inherits your variables, except PWD, OLDPWD, SHLVL, those that start with GPL\_, and those that
gpl sets. A job of the private queue gets all others. A cluster job also lacks two kinds:

- Variables that describe your machine, your session or an enclosing job. These include PATH, HOME,
  TERM, XDG\_\*, SSH\_\*, LD\_\*, CONDA\_\*, CUDA_HOME, HF_HOME, \*\_CACHE_DIR, proxies, network
  interfaces, RANK and SLURM\_\*. The job keeps the entries of such a variable that lie in its
  environment, or start with ./ or ../. A job with *--image* lacks this kind in the private queue too.
- Credentials: a name with a part such as TOKEN, KEY or PASSWORD, a URL with a login, or a value in a
  well-known token format. A number or a boolean is never one. *--dry-run*, *gpl status* and a failed
  *gpl run* name them.

To pass one of these, name it with *--secret* or *--env*. A worker's value replaces an inherited one
only if that worker's *forward_env* names the variable. In any value, a path into the job's Python or
conda environment is replaced by that of the worker's copy. The build of a locked environment in a
cluster inherits nothing.

Inherited values and those of *--env* are stored encrypted, outside the replicated log, for as long as
the job's source. Together they are limited to 2 MiB.

*accelerate launch* gets the file that *accelerate config* wrote on your machine, unless it has
*--config_file* or runs in an image. The job's machines and GPUs replace those of the file.

gpl sets these variables:

PATH
	Yours in the private queue. For a cluster job, see CLUSTER JOBS and PYTHON.

HOME, USER, SHELL
	Yours in the private queue. Otherwise from _/etc/passwd_, or from the worker's environment
	if the user is not listed there.

OMP_NUM_THREADS
	Unless you have set it: the value of *--cpus*. Without that option, the machine's CPUs
	divided by the number of the job's tasks or replicas that can run on it at once. Calls of
	Python functions count as tasks of a large array. It is not set for a single task.

TMPDIR
	An empty private directory with mode 0700, which is removed in the background when
	the job ends. One that stayed empty may be reused for the next job.

PYTHONUNBUFFERED
	Set to 1.

GPL_JOB_ID, GPL_TASK_ID
	The job number, and the task number (0 outside an array).

GPL_ATTEMPT
	The number of this attempt of the task, from 1. Lost attempts count.

GPL_SUPERVISOR
	Only on macOS and in the portable build. gpl finds the daemons of the job by this
	variable, so do not remove it.

GPL_CACHE_DIR
	A directory that the owner's jobs on this machine share, and that outlives them; see
	*gpl-data*(1). It is unset if the directory cannot be created.

TORCHINDUCTOR_CACHE_DIR, TRITON_CACHE_DIR, CUPY_CACHE_DIR, CUDA_CACHE_PATH
	Directories in that cache, unless the job inherits or sets them. They replace an
	image's values. TRITON_CACHE_DIR is left unset if you pass TORCHINDUCTOR_CACHE_DIR or
	TRITON_HOME. All are unset if the state directory is mounted with noexec, or its path
	has white space, a quote or a backslash.

GPL_PEER
	The name of the machine.

MASTER_PORT, PET_MASTER_PORT
	A free TCP port from 12000 to 19999, for torchrun and similar launchers. A direct
	*deepspeed* or *accelerate launch* command gets it as an option. They are not set if
	the job sets MASTER_ADDR or its command names a rendezvous address. With *--nodes*,
	see *gpl-launcher*(5). In a script, pass *--master_port "$MASTER_PORT"* to *deepspeed*,
	which ignores the variable. If separate jobs must meet at a fixed port, pass
	*--env MASTER_PORT=29500*.

GPL_GPUS, CUDA_VISIBLE_DEVICES, ROCR_VISIBLE_DEVICES, HIP_VISIBLE_DEVICES
	Empty if the job requested no GPU. To use a GPU, request it with *--gpus*. See
	RESOURCES.

GPL_GPU_UUIDS, GPL_GPU_PCI_ADDRESSES, GPL_GPU_RENDER_NODES
	The job's cards, separated by commas, in the order of GPL_GPUS. A list is unset if
	one of the cards lacks the value.

DRI_PRIME, MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE
	The first selects the job's first AMD or Intel card for Mesa's OpenGL and Vulkan. The
	second hides the other cards from Vulkan, and is set if the job has only one.

OMPI_MCA_hwloc_base_binding_policy, PRTE_MCA_hwloc_default_binding_policy
	Set to *none* if the job reserves only some of the machine's CPUs, because Open MPI
	would bind the ranks of all jobs to the same cores. The binding options of *mpirun*
	take precedence. If it calls the second variable deprecated, pass
	*--env PRTE_MCA_bindto=none*. To divide OMP_NUM_THREADS among the ranks, use *--nodes 1*.

I_MPI_PIN
	Set to 0 in the same case, for Intel MPI, unless the job has a variable that starts with that name.

NCCL\_\*, RCCL\_\*, CUDA_MPS_PIPE_DIRECTORY, HSA_OVERRIDE_GFX_VERSION and other driver settings
	The worker's values, unless the job inherits yours.

LD_LIBRARY_PATH
	The directories of the worker's value that hold a GPU
	driver. They are appended to a value that the job sets.

The job also receives the variables that match *forward_env* in *gpl.toml*(5), except
SLURM\_\*, OMPI\_\* and PMI\_\*. *--env* overrides all of the above.

These variables override *--env*:

PORT, GPL_PORT
	Set only with *--forward* and for a service. See PORTS.

GPL_SERVICE_NAME
	The address of a *--service*, as 127.0.0.1:_PORT_. NAME is its name in upper case, with
	underscores for dashes and dots: my-llm sets GPL_SERVICE_MY_LLM.

The job has its own session and process group. Only standard input, output and error are
open, and every signal has its default disposition.

The job runs with the umask of the process that submitted it, and so does a command that
*gpl-exec*(1) starts in it. *gpl rerun --as-it-was* keeps the original job's umask.

# STANDARD INPUT

*gpl run* forwards a file, pipe or socket on its standard input to a single job, and
consumes only what the job has read. A job that reads nothing leaves a *while read* loop its
lines. To keep a job from reading, add *</dev/null*. Submitted jobs, arrays and multi-node
jobs read end of file.

Docker and Podman read ahead of their container, so a job with *--image* consumes input
that it does not use. So does a job that a client on macOS sends to a cluster through a pipe.

A restarted job receives the input again from the beginning. If it had read too much to
replay (see LIMITS in *gpl*(1)), *gpl run* cancels it and exits with 125.

If *gpl run* or its machine has been gone for 5 minutes, the input is cut off. A job that
reads beyond that point gets one NUL byte, and is stopped with exit code 125. If the input
was open but had no data, the job reads end of file instead.

# JOB TERMINATION

The parent process of the command is a small supervisor called the guard. All processes of
the job are its descendants, including those that daemonize.

If the command's main process exits with 0, *gpl* waits for the remaining processes while
they work, and names them. They work if together they use over a tenth of a core, or if one
of them has a GPU context. CPU time is averaged over the first half second, and then over 5
seconds. A GPU context no longer counts after a minute below a hundredth of a core, so an
idle server does not keep the job running.

Otherwise the remaining processes have 700 ms to finish. *gpl* waits longer, for up to 30
seconds in total, while any of these is true:

- A process wrote something in the last 700 ms, and has a file open for writing or reads
  its standard input from a pipe.
- A process has a file in the job's directory open for writing, like the compressor in
  *cmd > >(gzip > out.gz)*, and some process was active in the last 5 seconds. A file that
  is the process's standard error is taken for a log and does not count.
- The last such file was closed within the last 700 ms. This lets the writer's parent
  rename the file and exit.

The remaining processes then receive SIGTERM, and SIGKILL 300 ms later. A message on the
job's standard error names them, and an output file that was still open. An interrupt, a
cancellation or the time limit ends the wait immediately.

An exit code of 0 becomes 125 if the killed processes were working, or if they leave a file
in the job's directory half written. That is any file that they had open for writing, except
text that ends with a newline, a process's standard error, its empty standard output, an
empty lock file, and a hidden file or one in a hidden directory.

At the time limit, every process receives SIGTERM, and SIGKILL after *--grace*. The same
happens when the reader of the job's output closes the pipe, as in *gpl run ... | head*,
and when a plain run receives SIGHUP.

If the *gpl* process of a plain run is killed, even with SIGKILL, the guard sends the job
SIGTERM, and SIGKILL 2 seconds later. If the guard is killed, its parent gpl-guard-host kills the
remaining processes, and *gpl run* exits with 125. If those two are killed with SIGKILL at the same time,
only the command's main process is certain to end. Its children may keep running.

# JSON

*--json* prints one object on one line after the command has run or failed to start. It
prints nothing after a usage error (2) or an earlier failure of *gpl* (125). If a signal
interrupts staging, the job number and the times are 0. Bytes in paths and arguments that
are not valid UTF-8 are replaced by U+FFFD.

*schema*
	Always 1.

*job*
	The job number.

*name*
	The value of *--name*, or null.

*command*
	The command and its arguments, as a list of strings.

*outcome*
	An object with the keys *kind*, *exit_code*, *signal* and *message*. Keys that do not
	apply to the kind are null.

*exit_status*
	The exit code of *gpl run*.

*peer*, *attempt*
	The machine and the number of the attempt that produced the outcome, or null if none
	ran.

*started_ms*, *ended_ms*
	When the command started and when its last process ended, in milliseconds since
	1970-01-01 UTC.

*user_us*, *system_us*
	The CPU time of the main process and the children that it waited for, in microseconds.
	Null for a cluster job.

*max_rss_bytes*
	The largest resident set size among those processes. Null for a cluster job.

*brought_back*
	The downloaded files, as a list of {"path", "bytes"}. *bytes* is null for a
	symbolic link.

*kept*
	The files available to *gpl get*, in the same form.

## Outcome kinds

"exited"
	The command exited with *exit_code*.

"signalled"
	The command was killed by *signal*.

"timed out"
	The job reached its time limit.

"cancelled"
	The job was cancelled, for example by a second SIGINT or by a signal before it
	started.

"failed to start"
	The command could not be started. *message* gives the reason.

"lost"
	The job's guard was killed or its machine was lost. *message* gives the reason.

## With --explain

The object has *schema*, *verdict* (fits, waiting or never), *headline*, *asked*, *peers*
and *nearest*. For *reason*, *blocking_job* and *estimated_start_ms*, see *gpl-explain*(1).

Each element of *peers* has *peer*, *fits* (yes, soon or no), *report_age_ms*,
*free_by_ms*, *reasons* and *placement*. Each reason has a stable *code*, such as
framework_missing, framework_version, same_path, reserved or gpu_held, and *subject*, *asked*, *has*, *free*,
*holder* and *text*. Unknown values are null. In *fits*, soon means that the peer can run
the job after a wait of any length. The table shows it as "later".

## With --dry-run

The object has *schema*, *files*, *inputs*, *left_out* and *python*. Each element of
*inputs* is a *--data* _JOB_:_PATH_, and has *job*, *path* and *name*. Each element of
*left_out* has *path*, *rule* and *fate*, which is absent or withheld. *python* has *root*, *travels* (whether the environment
would be uploaded), *files* and *size_bytes*.

*task_count* is the number of tasks. For a grid, *tasks* has the first 10,000, each with
*task*, *values*, *directory* and *command*.

It also has *options*, whose elements have *key*, *value* and *origin*. Variables that are
not from the project file are listed without their values. *skipped_defaults* has the
keys of the project file that the job does not use, each with *key*, *origin* and *reason*.

# EXAMPLES

Run a command, and download what it changes:

```
gpl run --gpus 1 -- python3 train.py --lr 0.1
```

Set a time limit and download only some files:

```
gpl run --out 'out/*.mp4' --time-limit 2h -- bash transcode.sh
```

Run arrays:

```
gpl run --array 0-999%64 -- ./score.sh
ls *.wav | gpl run --each-line - --out '*.mp3' -- ./encode.sh
```

Use a job in a pipeline:

```
zcat access.log.gz | gpl run -- awk '{ print $1 }' | sort | uniq -c
```

# SEE ALSO

*gpl*(1), *gpl-submit*(1), *gpl-attach*(1), *gpl-status*(1), *gpl-worker*(1),
*gpl-get*(1), *gpl-history*(1), *gpl-serve*(1), *gpl-forward*(1),
*gpl-job*(5), *gpl.toml*(5), *gitignore*(5)
