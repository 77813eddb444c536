gpl(1)

# NAME

gpl - peer-to-peer job runner for GPU machines

# SYNOPSIS

*gpl* _COMMAND_ [_OPTIONS_] [_ARG_...]++
*gpl --help*++
*gpl --version*

# DESCRIPTION

*gpl* copies a working directory to a machine with the requested resources, runs a job
there, and returns its output, result files and exit code. A job is a command in any
language, or a Python function.

Without a cluster, the *gpl* process runs the job itself. This is a _local run_, and it
needs no configuration and no daemon.

*gpl worker* starts a _peer_, the daemon that makes a machine a member of a cluster. In a
cluster, jobs are queued and are identified by number. They survive the exit of the client
and a restart of the peer. *gpl worker --join* adds another machine. A job runs on any
machine that meets its requirements, and every command works from any machine. For jobs
that span several machines, see *gpl-launcher*(5).

# COMMANDS

Every command accepts *-h* and *--help*, and *-q* is short for *--quiet*. Options may
appear anywhere before a *--*, except that *gpl exec* and *gpl call* need them before the
first argument.

## Run jobs

*run*
	Run a command as a job and wait for it. See *gpl-run*(1).

*submit*
	Queue a job and print its number. See *gpl-submit*(1).

*call*
	Call a Python function and print its result. See *gpl-call*(1).

*map*
	Call a Python function for each line of standard input. See *gpl-map*(1).

*serve*
	Run a server as a service that is kept running. See *gpl-serve*(1).

*forward*
	Connect a local port to a service or job. See *gpl-forward*(1).

## Monitor jobs

*status*
	Show the cluster and its jobs, or the details of a job. See *gpl-status*(1).

*top*
	Show GPU load, machines and jobs. See *gpl-top*(1).

*web*
	Show the cluster in a browser. See *gpl-web*(1).

*metrics*
	Print metrics in Prometheus's format. See *gpl-metrics*(1).

*explain*
	Show why a job is waiting. See *gpl-explain*(1).

*wait*
	Wait for jobs and exit with their exit code. See *gpl-wait*(1).

*logs*
	Print a job's standard output and standard error. See *gpl-logs*(1).

*attach*
	Reconnect to a job and wait for it. See *gpl-attach*(1).

## Control jobs

*cancel*
	Cancel queued or running jobs. See *gpl-cancel*(1).

*hold*
	Prevent queued jobs from starting. See *gpl-hold*(1).

*release*
	Allow held jobs to start. See *gpl-release*(1).

*modify*
	Change a job's priority, time limit, name or replicas. See *gpl-modify*(1).

*exec*
	Run a command inside a running job. See *gpl-exec*(1).

*rsh*
	Run a command on another node of a multi-node job. See *gpl-rsh*(1).

*rerun*
	Submit jobs again. See *gpl-rerun*(1).

## Manage files

*get*
	Download a job's output files. See *gpl-get*(1).

*forget*
	Delete the output files of ended jobs. See *gpl-forget*(1).

*history*
	List local runs that have output files. See *gpl-history*(1).

*data*
	List, pin or remove cached job inputs. See *gpl-data*(1).

## Manage the cluster

*worker*
	Start, stop or restart this machine's worker. See *gpl-worker*(1).

*coordinator*
	Start a cluster member that runs no jobs. See *gpl-coordinator*(1).

*peers*
	List, add, drain, resume or remove peers, or recover a cluster. See *gpl-peers*(1).

*pool*
	Start workers on Slurm or Kubernetes while jobs need them. See *gpl-pool*(1).

*leave*
	Remove this machine from its cluster. See *gpl-leave*(1).

*key*
	Show, create, install, derive or retire a cluster key. See *gpl-key*(1).

## Share the cluster

*invite*
	Print a ticket for a new person or machine. See *gpl-invite*(1).

*join*
	Join a cluster with a ticket. See *gpl-join*(1).

*members*
	List the people and machines that have access. See *gpl-members*(1).

*revoke*
	End the access of a person, device or machine. See *gpl-revoke*(1).

*usage*
	Show GPU-hours and current use by person. See *gpl-usage*(1).

*quota*
	List or set people's shares and resource caps. See *gpl-quota*(1).

## Set up and diagnose

*doctor*
	Check this machine's setup and suggest fixes. See *gpl-doctor*(1).

*devices*
	Show this machine's GPUs and Python environments. See *gpl-devices*(1).

*match*
	Test a Python package version against a specifier. See *gpl-match*(1).

*python*
	Install the Python package *gpulayer*(3). See *gpl-python*(1).

*completion*
	Print a tab-completion script for a shell. See *gpl-completion*(1).

*wal*
	Verify or print a peer's write-ahead log. See *gpl-wal*(1).

# JOBS

A _JOB_ argument has one of these forms. *gpl submit* prints the number of a job, and *gpl
status* lists it.

*5*, *1-3,8*
	A job number, or a list of numbers and ranges.

*5.17*, *5.100-199*, *last.17*
	One task of an array, a range of tasks, or a replica of a service.

*last*, *all*
	Your newest job, or all your jobs. With *--everyone* they include other users' jobs.

_NAME_
	Any other argument that contains more than digits, dots, commas and dashes is the
	*--name* of one of your cluster jobs. A job that has not ended is preferred. If the
	name is still ambiguous, the command prints the candidates and does nothing. A glob
	such as 'sweep-\*' selects every match. *gpl get* accepts a name only as its first
	argument, and *--after* accepts no names. For the name of a service, see *gpl-serve*(1).

# UNITS

_DUR_
	A duration such as 500ms, 90s, 1.5h, 1h30m or 2d. The units are d, h, m, s and ms,
	largest first. They may be spelled out and follow a space, as in '90 min'. HH:MM:SS and
	Slurm's DAYS-HH[:MM[:SS]] are accepted too. A number without a unit is rejected, because
	other tools disagree about its meaning.

_SIZE_
	A size such as 16G, 16gb or '1.5 GiB'. K, M, G and T are powers of 1000. Ki, Mi, Gi and
	Ti are powers of 1024. Case is ignored, and a trailing B is allowed. A number without a
	unit is in bytes, and *gpl* warns if it is below 1 MiB.

# TEXT FILES

These rules apply to the input of *--each-line*, *--env-file* and *gpl map*, and to batch
scripts, TOML files, key files and ignore files:

- Lines may end in LF, CRLF or CR. The last line needs no line end. In a file that has
  LF, a lone CR is kept as data.
- A byte-order mark is dropped.
- UTF-16 is converted to UTF-8. UTF-32 is refused. All other bytes are kept.

In a git repository, git itself reads _.gitignore_, and understands neither UTF-16 nor CR
line ends.

*gpl* never changes staged files. If the command is a script with CRLF line ends or a
byte-order mark, *gpl* warns that this breaks it.

# EXIT STATUS

*gpl run*, *gpl wait* and *gpl attach* exit with the exit code of the job's command, from
0 to 255, or with one of the following.

*2*
	The command line or the content of the job file is invalid. Nothing ran.

*124*
	The job reached its time limit.

*125*
	*gpl* failed. For example, it could not read the job file, reach a peer, run the job
	or download an output file, or the job's guard process was killed. A failed download
	gives 125 only if the command exited with 0.

*126*
	The command was found but could not be executed, for example because it lacks execute
	permission.

*127*
	The command was not found.

*128+N*
	Signal N killed the command: 137 for SIGKILL, 143 for SIGTERM.

*129*
	*gpl* received SIGHUP. A local run was terminated; a cluster job keeps running.

*130*
	The job was cancelled, for example by a second SIGINT (Ctrl-C).

*131*
	Ctrl-\\ detached *gpl* from the job, which keeps running.

*141*
	The reader of the job's output closed the pipe, and the job was terminated.

A command can also exit with any of these codes by itself. Use *gpl run --json* to tell
the cases apart.

If the kernel does not recognize the format of an executable file, *gpl* runs the file
with _/bin/sh_, as *execvp*(3) does. A binary for another CPU architecture therefore fails
with a shell error and the shell's exit code, such as 127 or 2.

*gpl exec* exits with its command's code, or with 125 if *gpl* failed. Other commands exit
with 0 on success, 1 on failure or a negative result, 2 on a usage error, 125 if no peer
is reachable, and 141 if their output pipe was closed. Each command's page lists its
exceptions.

# STREAMS

The job's standard output and standard error are copied byte for byte to those of *gpl*. A
slow reader blocks the job, as on any pipe. If a write fails for a reason other than a
closed pipe, such as a full disk, the job continues and *gpl* prints a warning. The
output of a cluster job remains available to *gpl logs*. For a local run, the rest is
saved for *gpl get* as _job-N.stdout_ or _job-N.stderr_. The exit code is still the
command's.

The messages of *gpl* go to standard error and start with "gpl: ". A successful run prints
none, except for a list of the output files that were not downloaded. *--quiet* suppresses
all messages except errors.

The job's standard input is empty unless you pass *--stdin*. A *gpl run* inside a shell
loop therefore does not consume the loop's input.

# SIGNALS

*gpl run* handles these signals while the job is running.

SIGINT
	Forwarded to the job's process group. A second SIGINT kills the job, and the exit code
	is 130.

SIGQUIT
	Ctrl-\\ detaches from a cluster job, and the exit code is 131. A local run cannot be
	detached, and *gpl* prints a message instead.

SIGTERM, SIGUSR1, SIGUSR2
	Forwarded to the job's process group.

SIGHUP
	*gpl* exits with 129. A cluster job keeps running. A local run receives SIGTERM, then
	SIGKILL after 10 seconds. Under *nohup*(1) the signal is ignored.

SIGKILL
	A cluster job keeps running. The guard of a local run sends it SIGTERM, then SIGKILL
	after 2 seconds. Its output files are kept for *gpl get*.

A signal that was ignored when *gpl* started stays ignored. If a signal arrives during
staging, *gpl run* cleans up and exits with 128+N.

The job runs in its own session, without a controlling terminal unless you pass *--tty*.
Keyboard signals reach it only through *gpl*. Ctrl-Z stops *gpl* but not the job.

# LIMITS

## Jobs

Description of a cluster job
	65,536 bytes (about 66 KB) for the encoded environment variables and options together.
	Put longer values in a file and stage it.

Command of a cluster job
	8 MiB, or less if the kernel's limit is lower. A command that does not fit the
	description is uploaded with the job's files, and listings show its first 1,000 bytes.

Batch script
	Less than 4 MiB, with at most 65,536 tasks.

Secrets of a cluster job
	65,536 bytes for all names and values together.

Excluded machines (*--exclude*)
	64 per job, with names of up to 253 bytes.

Dependencies (*--after*)
	1,024 per job.

Inputs from other jobs (*--data* _JOB_:_PATH_)
	Workers fetch 100 per job, and the client downloads any others. Each path and name can
	have 4,096 bytes.

Nodes (*--nodes*) and ranks per node (*--ranks-per-node*)
	256 each.

Durations
	36,500 days.

Wait for background processes after the command has exited
	700 ms, or 30 seconds for processes that are still writing; see JOB TERMINATION in
	*gpl-run*(1).

## Arrays and functions

Tasks in an array
	10,000,000, or 1,000 with *--checkpoint*.

Gaps between task numbers (*--array*)
	1,000. A range with a step has a gap between every two tasks.

Input of *--each-line*
	Less than 256 MiB. A line may have 131,057 bytes and must not contain a NUL byte.

Input of *gpl map*
	Less than 1 GiB.

Value captured by a Python function that is sent as source
	64 MiB.

Python package from outside the job's directory
	100 MiB and 10,000 files.

Replicas and restarts of an actor
	256 and 1,000.

## Services and forwards

Replicas of a service
	256.

Name of a service
	63 characters.

Path of *--ready*
	1,024 ASCII characters, without spaces.

Services that a job uses (*--service*)
	16.

Open and waiting connections
	2,048 per forward. Further ones are reset. The jobs on one machine share a forward for
	each *--service*.

## Files

Files staged by default
	1 GiB, not counting holes in sparse files, and 100,000 files. Paths given to *--stage*
	or *--data* do not count.

Files uploaded for a cluster job
	4,000,000 files and directories. Their listing may take 512 MiB, which also limits
	their total size to 64 TiB.

Directory depth of staged files
	1,000 levels.

Path of an output file
	4,095 bytes, which allows at most 2,048 levels. Longer paths are reported and not saved.

Size of an output file of a cluster job
	1 TiB. A larger file is reported, and stays on its worker.

Paths in a cluster job
	4,095 bytes for a path, and 255 bytes for one component.

## Output

Stored output that no client is following
	1 GiB per attempt. Beyond that the middle is dropped; see *gpl-logs*(1). For a service,
	see LOGS in *gpl-serve*(1).

Line length in tagged output
	64 KiB for an array task, and 60,000 bytes for a multi-node job. Longer lines are
	split.

## Other input

Standard input (*--stdin*) that is replayed to a restarted job
	16 MiB.

Concurrent *gpl exec* commands
	64 per machine.

Job files, launcher files, environment files and _gpl.toml_
	1 MiB each.

Labels of a machine
	4,096 bytes for all keys and values together.

Input line of *gpl match --stdin*
	1 MiB.

# SYSTEM WORKER

The system unit _gpl-worker.service_ runs a worker as the user _gpl_. The Debian package
enables and starts it. Commands of root and of members of the group _gpl_ go to this
worker, unless the caller has a worker, a cluster key or a membership of their own. While it is stopped,
these commands wait 10 seconds and then fail; *--local* runs a job without it.

Members can submit jobs, list all jobs, and read and control their own. Only root and the
user _gpl_ can drain, stop or remove the worker, or control other users' jobs. Run *gpl
key* and *gpl worker stop* as that user: *sudo -u gpl gpl key show*.

Each owner's jobs run under a separate account; see ISOLATION in *gpl-worker*(1).

# ENVIRONMENT

These variables affect *gpl* itself. For the variables that a job receives, such as
*GPL_PORT*, see *gpl-run*(1).

*GPL_PEERS*
	Peers to connect to instead of this machine's, as _HOST_[:_PORT_],... It requires a
	key, except for entries of the form ssh://[_USER_@]_HOST_[:_PORT_]. *--peers* overrides
	it.

*GPL_CRASH_LOG*
	A file to which a *gpl* process appends its report if it crashes, in addition to
	standard error. A path that is relative or exceeds PATH_MAX is ignored.

*NO_COLOR*
	Disables colour when it is set and not empty.

*XDG_STATE_HOME*
	Replaces _~/.local/state_.

*XDG_CONFIG_HOME*
	Replaces _~/.config_.

*TMPDIR*
	The parent of the jobs' temporary directories. Default: _/tmp_.

*HOME*
	The base of the default state and configuration directories. A job started in this
	directory stages no files by default. The job's own HOME comes from _/etc/passwd_.

# FILES

_~/.config/gpl/gpl.toml_
	The optional configuration file. See *gpl.toml*(5).

_~/.config/gpl/cluster.key_
	The cluster key, or a key derived from it. See *gpl-key*(1). If this file exists and
	no peer is reachable, *gpl run* exits with 125 unless *--local* is given.

_~/.local/state/gpl/MACHINE/_
	The state directory. Each machine has its own, because home directories may be shared.
	_MACHINE_ is the content of _/etc/machine-id_ when *gpl* was first used, or the host
	name if that file is missing. If either changes, *gpl* finds the directory through the
	file _machine_ in it. *gpl-worker*(1) lists the files of a worker.

_~/.local/state/gpl/MACHINE/jobs/_
	Local runs, in one numbered directory each. A run without output files has no
	directory.

_~/.local/state/gpl/MACHINE/last-crash_
	The report of the latest crash of the peer, the keeper, a local run or one of their
	helpers, with at most 48 frames. A stack overflow is reported only on the main
	thread. See *gpl-doctor*(1).

_~/.local/state/gpl/MACHINE/peer.sock_
	The socket of this machine's peer.

_~/.local/state/gpl/MACHINE/client.key_
	The key pair that identifies you to peers on other machines. It is created on first
	use, and it owns the jobs that you submit to those peers.

_~/.local/state/gpl/MACHINE/seen-peers_
	The addresses at which peers responded during the last search. They are tried first
	the next time.

_/etc/gpl/_, _/var/lib/gpl/MACHINE/_
	The system worker's configuration and key, and its state.

_/etc/default/gpl_
	Optional *gpl-worker*(1) options for the system worker, for example
	*GPL_WORKER_OPTIONS=--join*.

_/run/gpl/peer.sock_
	The system worker's socket for members of the group _gpl_.

_.gplignore_
	Patterns for files that are not staged. See STAGING in *gpl-run*(1).

# SEE ALSO

*gpl-run*(1), *gpl-job*(5), *gpl.toml*(5), *gpl-launcher*(5), *gpl-wal*(5), *gpulayer*(3),
*gpl-protocol*(7), *gpl-sbatch*(7)
