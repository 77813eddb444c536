gpl(1)

# NAME

gpl - peer-to-peer job runner for GPU machines

# SYNOPSIS

*gpl* _COMMAND_ [_OPTIONS_] [_ARG_...]++
*gpl -h*|*--help*++
*gpl --version*

# DESCRIPTION

*gpl* copies a working directory to a machine with the requested resources, runs a job
there, and returns its output, result files and exit code. A job is a command in any
language, or a Python function.

Without a cluster, jobs run on this machine, in a queue that needs no configuration; see
PRIVATE QUEUE.

*gpl worker* starts a _peer_, the daemon that makes a machine a member of a cluster. In a
cluster, jobs are queued and are identified by number. They survive the exit of the client
and a restart of the peer. *gpl worker --join* adds another machine. A job runs on any
machine that meets its requirements, and every command works from any machine. For jobs
that span several machines, see *gpl-launcher*(5).

# COMMANDS

*gpl -h* lists the everyday commands, and *gpl* _COMMAND_ *-h* the common options of a
command, each on one screen. *--help* lists all of them. *gpl help* _COMMAND_ is
*gpl* _COMMAND_ *-h*.

*-q* is short for *--quiet*. Options may appear anywhere before a *--*, except that
*gpl exec*, *gpl rsh* and *gpl call* need them before the first argument, and *gpl run*,
*gpl submit* and *gpl serve* before the job's command.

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

*dev*
	Start a session for ssh and editors. See *gpl-dev*(1).

## Monitor jobs

*status*
	Show the cluster and its jobs, or the details of a job. See *gpl-status*(1).

*top*
	Show GPU load, machines and jobs. See *gpl-top*(1).

*web*
	Show the cluster in a browser. See *gpl-web*(1).

*metrics*
	Print metrics in Prometheus's format. See *gpl-metrics*(1).

*compare*
	Compare the settings and metrics of jobs. See *gpl-compare*(1).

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

*ls*
	List a job's output files. See *gpl-ls*(1).

*forget*
	Delete the output files of ended jobs. See *gpl-forget*(1).

*history*
	List the ended jobs of the private queue. See *gpl-history*(1).

*data*
	List, pin or remove cached job inputs. See *gpl-data*(1).

## Manage the cluster

*init*
	Set up a cluster on your servers through ssh. See *gpl-init*(1).

*worker*
	Start, stop or restart this machine's worker. See *gpl-worker*(1).

*coordinator*
	Start a cluster member that runs no jobs. See *gpl-coordinator*(1).

*peers*
	List, add, drain, reserve or remove peers, or recover a cluster. See *gpl-peers*(1).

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

*slurm*
	Install *sbatch*, *squeue* and other Slurm commands. See *gpl-slurm*(1).

*completion*
	Print a tab-completion script for a shell. See *gpl-completion*(1).

*wal*
	Verify or print a peer's write-ahead log. See *gpl-wal*(1).

# JOBS

A _JOB_ argument has one of these forms. *gpl submit* prints the number of a job, and *gpl
status* lists it.

*5*, *1-3,8*
	A job number, or a list of numbers and ranges.

*5.17.1*
	Node 1 of task 17, in an array with *--nodes*. This form needs the job's number. Node 0
	has no selector of its own.

*5.17*, *5.100-199*, *last.17*
	One task of an array, a range of tasks, or a replica of a service.

*last*, *all*
	Your newest job, or all your jobs. With *--everyone* they include other users' jobs.

_NAME_
	Any other argument that contains more than digits, dots, commas and dashes is the
	*--name* of one of your jobs. It means the job of that name that has not ended, or else
	the newest one. If several have not ended, the command prints them and does nothing.
	*gpl forget* does the same for several ended jobs. A glob such as 'sweep-\*' selects every
	match. _NAME_._TASK_ and lists such as *base,sweep.3* work as with numbers. *gpl get*
	accepts names only in its first argument.
	For the name of a service, see *gpl-serve*(1).

# SWEEPS

A sweep is a job with its reruns, unless they get another name, and with later jobs of its name
and directory that have *--skip-existing*. Any other job with the same name starts a new sweep. A point is the
values of a grid's task, the line or file of a task, or else its number.

In *gpl compare*, *get*, *wait*, *status*, *rerun* and *web*, and in *--after* with *ok* or *any*,
_NAME_ selects the newest run of each point of its sweep. In *gpl cancel*, it selects all of the
sweep's unfinished jobs. It means one job in other commands, in _NAME_._TASK_, and in a rerun with new
tasks. *--data* _NAME_:_PATH_ and *--after* _NAME_*:each* refuse a sweep that has been extended. A job that was
cancelled before it started replaces no earlier run. A name covers up to 256 jobs.

A task of a grid is _pruned_ if its owner cancels it by its number. If another task succeeds, the
pruned one fails neither the sweep nor the jobs that depend on it. *--data* leaves out its files, and
its counterpart under *--after* _JOB_*:each* is pruned too. *gpl get* still downloads them. A job
that depends on a sweep needs a success from each of the sweep's jobs that had not ended at its
submission.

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
- UTF-16 with a byte-order mark is converted to UTF-8. UTF-32 is refused. All other bytes are kept.

In a git repository, git itself reads _.gitignore_, and understands neither UTF-16 nor CR
line ends.

*gpl* never changes staged files, so CRLF line ends break a script as they do elsewhere.

# TABLES

Grid files and metrics files are text files. Their content determines their format.

JSON is one object, an array of objects, or an object on each line. *NaN* and *Infinity* are
accepted. CSV needs a header row, and is read as follows:

- The delimiter is a comma, a semicolon or a tab. Spaces around unquoted cells are dropped.
- Titles above the header, blank lines, repeated headers and unnamed columns are skipped.
  A title with as many cells as the header needs an empty row below it.
- A row of empty cells counts if one is quoted, as in *""*, or if it has an index in an
  unnamed first column. Otherwise a grid skips it with a warning, as it does a blank line
  in a file with one column.
- If the first column has only numbers, a row can be commented out with *#*.
- In a metrics file, decimal commas become points if the delimiter is a semicolon, or if
  the file has a number such as *0,5* and none with a point. A column with other commas,
  as in *1,2,3*, is text.

In a grid's CSV file, *0,1* becomes *0.1* if the file has semicolons, no number with a point
and no quoted number with a comma. *"0,1"* is text if the file has a number with a point.
Otherwise, a cell such as *0,05* or *1,5E-03* shows that its column has decimal commas.

The following are refused. To pass them as text, write the file as JSON Lines.

- Any other column of cells such as *0,1*, which may be numbers or lists.
- Thousands separators, as in *1,280*, or in *1.280* beside decimal commas. A cell that
  ends in *,128*, *,256* or *,512* counts as a list.
- Full-width digits, bytes that are not UTF-8, an upper-case *$NAME*, and a leading *~/*.
- A first row of units, and a last row of totals.

An incomplete last record is an error in a grid file, and is skipped in a metrics file. A
table has at most 4,096 columns. JSON has at most 64 levels, and keys of 1,024 bytes.

# EXIT STATUS

*gpl run*, *gpl wait* and *gpl attach* exit with the exit code of the job's command, from
0 to 255, or with one of the following.

*2*
	The command line or the content of the job file is invalid. Nothing ran.

*124*
	The job reached its time limit or its GPU idle limit, or was stopped for a drain or
	for maintenance.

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
	*gpl* received SIGHUP. A plain run was terminated; any other job keeps running.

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

# JSON

Every command takes *--json*. Standard output then has one object, on one line, with *schema*
and the keys that the command's page lists. A command without a result prints {"schema":1}.
*gpl explain*, *gpl wal dump* and *gpl logs --follow* print an object for each item. Messages,
and the output of a job that is running, go to standard error. Exit codes do not change.

If *gpl* fails, the object has *error*, beside any partial result:

```
{"schema":1,"error":{"code":"not_found","message":"..."}}
```

The message may change between releases. The code is one of these:

*invalid*
	The command line or an input is wrong.

*not_found*
	A job, file or other object does not exist.

*refused*
	The cluster has declined the request, or it is not supported. For example, no machine could
	run the job, or the job is another user's.

*denied*
	A permission or a key is missing on this machine.

*too_large*
	An input exceeds a limit.

*busy*
	Something is in use or not ready.

*unreachable*
	There is no cluster or private queue, or no peer responds.

*timeout*
	The time to wait has passed.

*failed*
	Any other failure.

A failed job and a negative result, as from *gpl match* or *gpl doctor*, have no *error*.
*gpl serve*, *gpl forward*, *gpl web* and *gpl dev --sync* print their object and keep running.
Only their exit code shows a later failure.

# STREAMS

The job's standard output and standard error are copied byte for byte to those of *gpl*. A
slow reader blocks the job, as on any pipe. If a write fails for a reason other than a
closed pipe, such as a full disk, the job continues and an exit code of 0 becomes 125. The
output remains available to *gpl logs*. An exit code of 0 also becomes 125 if the printed
output has a gap; see *gpl-logs*(1).

The messages of *gpl* go to standard error and start with "gpl: ". A successful run prints
none, except about its output files. *--quiet* suppresses notes and progress, but not errors,
or warnings about results and security.

*gpl run* forwards a pipe or file on standard input, and consumes only what the job reads. See
STANDARD INPUT in *gpl-run*(1).

On a terminal, tables fit its width. Text wraps between words, commands keep the arguments
in which they differ, and further columns continue below. Output to a pipe has every column,
one line for each row, and no colour. Colour only repeats what the text says. It is off if
*NO_COLOR* is set and not empty, or if *TERM* is unset or *dumb*.

# SIGNALS

*gpl run* handles these signals while the job is running.

SIGINT
	Forwarded to the job's process group. A second SIGINT kills the job, and the exit code
	is 130.

SIGQUIT
	Ctrl-\\ detaches from the job, and the exit code is 131. A plain run cannot be
	detached, and *gpl* prints a message instead.

SIGTERM, SIGUSR1, SIGUSR2
	Forwarded to the job's process group.

SIGHUP
	*gpl* exits with 129. A plain run is cancelled, and any other job keeps running.
	Under *nohup*(1) the signal is ignored.

SIGKILL
	The guard of a plain run sends it SIGTERM, then SIGKILL after 2 seconds. Its output
	files are kept for *gpl get*. Any other job keeps running.

A signal that was ignored when *gpl* started stays ignored. If a signal arrives during
staging, *gpl run* cleans up and exits with 128+N.

The job runs in its own session, without a controlling terminal unless you pass *--tty*.
Keyboard signals reach it only through *gpl*. Ctrl-Z stops *gpl* but not the job.

# LIMITS

## Jobs

Description of a cluster job
	65,536 bytes (about 66 KB) for the encoded environment variables and options together.
	Put longer values in a file and stage it. In a cluster with machines of the role
	worker, encryption takes about 100 of these bytes, and one for each variable.

Command of a cluster job
	8 MiB, or less if the kernel's limit is lower. A command that does not fit the
	description is uploaded with the job's files, and listings show its first 1,000 bytes.

Batch script
	Less than 4 MiB, with at most 65,536 tasks.

Secrets of a cluster job
	65,536 bytes for all names and values together.

Variables of a job from *sbatch* or *srun*
	1 MiB together.

Excluded machines (*--exclude*)
	64 per job, with names of up to 253 bytes.

Dependencies (*--after*)
	1,024 per job.

Inputs from other jobs (*--data* _JOB_:_PATH_)
	200 per job. One that appears in two places counts twice. Each path and name can
	have 4,096 bytes. One input can combine 200 sets of files, which is a chain of
	about 100 jobs.

Nodes (*--nodes*) and ranks per node (*--ranks-per-node*)
	256 each.

Durations
	36,500 days.

Wait for background processes after the command has exited
	700 ms, or 30 seconds for processes that are still writing. There is no limit for those
	that compute; see JOB TERMINATION in *gpl-run*(1).

## Arrays and functions

Tasks in an array
	10,000,000, or 1,000 with *--checkpoint*.

Gaps between task numbers (*--array*)
	1,000. A range with a step has a gap between every two tasks.

Input of *--each-line*
	Less than 256 MiB, and at most 10,000,000 lines. A line may have 131,057 bytes and must
	not contain a NUL byte.

Parameters of a grid
	128, with names of up to 64 bytes. The lists of *--grid* may have 32 KiB together,
	which count towards the size of the job. A number in a range may have 18 digits.

Input of *--grid-file*
	Less than 64 MiB. A row may have 64 KiB.

Input of *gpl map*
	Less than 1 GiB, and at most 10,000,000 lines.

Value captured by a Python function that is sent as source, or the changed globals of a call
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
	1 GiB, not counting holes in sparse files, and 100,000 files. Paths given to *--data*
	or included by _.gplignore_ do not count, nor do unchanged files that a job has delivered.

Tasks of *--each-file* and *--chunk*
	1,000,000.

Files of the project outside the current directory
	5,000 files and 100 MiB; see STAGING in *gpl-run*(1).

Search for absolute paths
	The first and last 16 MiB of a file, and 256 MiB in all. Files over 1 MiB are skipped
	after 128 MiB. Up to 8 MiB is unpacked from each of 64 new gzip or zstd files, and 4 more that are named
	_\*gz_ or _\*.zst_. In a checkpoint,
	10,000 files and 1 GiB, without unpacking.

Reserved names
	_.gpl-parent-N_ and _.gpl-former-path_ in the current directory are not staged. An output
	file or directory named _.gpl-parent-N_ gets a random suffix. A file that a download has renamed
	to _NAME_*.gpl-*_JOB_*-local* is staged only if an option names it.

Files uploaded for a cluster job
	4,000,000 files and directories. Their listing may take 512 MiB, which also limits
	their total size to 64 TiB.

Directory depth of staged files
	1,000 levels. A current directory more than 255 levels deep is staged without its project.

Path of an output file
	4,095 bytes, which allows at most 2,048 levels. Longer paths are reported and not saved.

Size of an output file of a cluster job
	1 TiB. A larger file is reported, and stays on its worker.

Paths in a cluster job
	4,095 bytes for a path, and 255 bytes for one component.

## Output

Stored output
	Half of the free disk space for each attempt, or 1 GiB if that is more. Beyond that the
	middle is dropped; see *gpl-logs*(1). For a service, see LOGS in *gpl-serve*(1).

Line length in tagged output
	64 KiB for an array task, and 60,000 bytes for a multi-node job. Longer lines are
	split.

## Other input

Standard input that is replayed to a restarted job
	16 MiB.

Concurrent *gpl exec* commands
	64 per machine.

Job files, launcher files, environment files and _gpl.toml_
	1 MiB each.

Labels of a machine
	4,096 bytes for all keys and values together.

Input line of *gpl match --stdin*
	1 MiB.

# PRIVATE QUEUE

If no cluster is configured or found, or with *--local*, jobs go to a peer that only you can
use. The first command that needs it starts it. It has everything that a cluster has, except
*--nodes* above 1, members and pools. *L3* names its job 3, also while you use a cluster.

A _plain run_ is a *gpl run* of one task there, for which you give no option that concerns
queueing: *--after*, *--allow-pending*, *--assign-ahead*, *--checkpoint*, *--notify*, *--on-loss*,
*--preemptible*, *--priority*, *--retries*, *--service* or *--data* _JOB_:_PATH_. A project's
defaults apply, but do not count. A plain run inherits the groups, limits, cgroup, affinity
and standard input of *gpl run*, and ends with it. It waits only for the CPUs that it requests, and
ignores the limits that _gpl.toml_ sets on lending. It gets a user namespace only for
*--same-path* and *hide_other_gpus*.

On Linux, the peer's process is named gpl-queue. It opens no TCP port and creates no key file. It offers what *gpl.toml*(5) says, and
exits after *queue_idle_time* without a client or an unfinished job. Its history stays, and any
command that needs the queue starts it again. After a reboot, waiting jobs continue with the
first such command. The process gpl-queue-watch restarts a peer that crashes, unless six in a row
each lasted less than a minute. SIGTERM to either process stops the queue until that command. *gpl leave* deletes the queue. If you have a cluster, that needs
GPL_PEERS=private://.

A job gets only cards in the CUDA_VISIBLE_DEVICES of the shell that submits or reruns it, unless that is empty or
_gpl.toml_ lists the devices. The Python environments that *--framework* searches are those of the
shell that started the peer. So are the resource limits, except in a plain run.

If systemd would kill the peer when you log out, a submission says so.

No peer stays behind inside a job, in a Slurm allocation, or where *sbatch --version* succeeds
or takes over 2 seconds. *gpl run* and calls then get a _child peer_, which ends with them, so their
jobs cannot be detached. Other commands find those jobs once that peer has ended. Work that would outlive
its command, such as that of *gpl submit*, is refused. A child peer is also used if the running peer has other
namespaces, CPU affinity, version or _gpl.toml_ than the command. In a job of the private queue, commands use that
queue, except a plain run with *--cpus* and no GPU.

While you have a key, a membership or *peers*, or if the system worker denies you access, *gpl submit*
uses the private queue only with *--local*.

*gpl worker* turns the queue into an ordinary cluster, also while jobs run. Unfinished jobs
keep the settings of their shells on every machine. A cluster that you
configure later takes precedence, and *--local* still reaches the queue, as does *--peers private://* in every command. Before this
machine becomes a peer of another cluster, the queue's jobs must have ended. Its data then
moves to _private/_ in the state directory, and stays private. To remove it, delete that directory.

# SSH

With *--peers ssh://HOST*, the peer on the host relays everything for the other machines.
That peer must not have the role worker.

An address is *ssh://[USER@]HOST[:PORT]*, of at most 512 bytes. *HOST* is a name, an alias
from _~/.ssh/config_, or an IP address, with brackets for IPv6. Names consist of ASCII
letters, digits and *.\_-+*, and cannot start with *-*. *USER* may also contain *@*. For
any other name, define an alias.

In a list, gpl tries the direct addresses first if it has a key, and then the *ssh://*
addresses. Each direct address gets a head start of 250 ms over the next. If a login takes over a
second and that host's sshd sends no greeting, gpl changes to the first host that sends one.
Only one ssh logs in at a time. A host behind *ProxyJump* or *ProxyCommand* cannot be tested
in this way, so gpl waits until its ssh fails.

The *ssh://* entries of *gpl.toml* are ignored by *gpl worker*, and by all commands on a machine
where you have a peer. The file can therefore be the same everywhere.

Your jobs belong to your login on the host, and also to this machine's _client.key_. Names,
*last*, *all*, singletons, services and spawned results therefore agree through every host of
a cluster, and with a key or a ticket. Another user of a shared login gets only that login's
jobs. A second laptop has another key, unless you copy the file.

Fair share counts your jobs under the name of this machine's previous job, unless an
administrator has set a quota for the login. An administrator also gets the jobs that were
submitted without such a key under a login that this machine has used. Both rules consult the
newest 100,000 jobs.

If several login nodes share one name, use the name of the node that runs the peer. When
you reach another node with the same home directory, the error names the right one.

gpl runs the *ssh* on your *PATH*, so keys, agents, *ProxyJump* and prompts for a second
factor work as usual. It turns off the host's port forwardings, *LocalCommand* and
*RemoteCommand*, and supplies defaults for these settings, unless you have set them:

*ControlPath*
	A private shared connection that stays open for 10 minutes after the last command, so you
	log in once.

*ServerAliveInterval*
	10 seconds, so ssh detects a dead link in about 40 seconds.

*ConnectTimeout*, *ProxyJump* or *ProxyCommand*
	A connection timeout of 20 seconds.

*ControlPath none* counts as unset. To turn sharing off, set a path and *ControlMaster
no*. If gpl shares a connection that you opened yourself, set *ServerAliveInterval* for
it.

A command uses one ssh session. A forward uses two, however many connections it carries.
Beyond sshd's *MaxSessions* (default: 10), ssh opens a separate connection, which may
prompt again. A login must finish within 2 minutes.

If the link drops, jobs keep running. A command reconnects for 5 minutes, and *gpl
forward* without a limit. It may continue through any listed host of the same cluster.
Output resumes with nothing lost or repeated. *gpl exec* and open forwarded connections
end. A host at which authentication fails is not tried again. If none is left, the command
exits; *gpl attach JOB* resumes a run.

The Python package can prompt only for its first connection, and only on a terminal.
Before you use it in a notebook, run *gpl status* in a terminal to open the shared
connection. Shell completion uses that connection too, and never logs in.

# SYSTEM WORKER

The system unit _gpl-worker.service_ runs a worker as the user _gpl_. The Debian package
enables and starts it. Commands of root and of members of the group _gpl_ go to this
worker, unless the caller has a worker, a cluster key or a membership of their own. While it is stopped,
these commands wait 10 seconds and then fail; *--local* runs a job without it.

Members can submit jobs, list all jobs, and read and control their own. Only root and the
user _gpl_ can drain, stop or remove the worker, or control other users' jobs. Run *gpl
key* and *gpl worker stop* as that user: *sudo -u gpl gpl key show*.

Each owner's jobs run under a separate account; see ISOLATION in *gpl-worker*(1).

For anyone outside the group, *gpl run* runs the job locally, and *gpl submit* explains
how to join the group.

The client reads input files and writes results with the caller's permissions, so private
directories work. It uploads a Python environment that jobs cannot read. Paths that a job
opens itself, including the working directory with *--no-stage*, must be accessible to the
job's account.

# PLATFORMS

## Emulators

A job that uploads its program or image goes only to machines that can run it. A machine
with a binfmt_misc emulator also qualifies, and gpl does not prefer native machines. A
worker that cannot see _/proc/sys/fs/binfmt_misc_, as in a container, tests for emulators
once, when it starts. The test calls execveat(2) on a memory file and runs no program. It
finds nothing if a security policy forbids that call. It also counts a handler without the
*F* flag, which works only if the emulator is installed in the container.

*--platform ARCH* excludes emulators. *--platform any* turns the check off, and naming
another platform overrides it. A program that the system cannot execute is then passed to
_/bin/sh_, as by execvp(3).

## NFS

If the state directory is on NFS, each attempt has a new path. A job with *--checkpoint*
then resumes as on another machine; see CHECKPOINTS in *gpl-run*(1).

## macOS

- Time limits count the time that the Mac sleeps.
- If a keeper is killed, gpl cannot prove that its jobs have stopped. They end as lost,
  even with *--on-loss restart*.
- Signals are reported with the numbers of Linux. For example, SIGUSR1 gives exit code 138
  on every system.
- *--gpu-memory* is compared with all unified memory. A wheel's minimum macOS version is
  not checked.

Mac disks usually treat *Data* and *data* as one name. gpl does not merge such files:

Two inputs collide
	The job fails to start, and names the file.

A result collides with an existing file
	That result is not downloaded.

Two results collide
	The download fails, and the files stay on the worker. Fetch them separately with *gpl get
	JOB PATTERN --into DIR*. A Mac also cannot store a backup copy of these results.

## The portable build

The portable build uses no Linux-only calls. It is the base of the macOS build and a
starting point for other Unix systems. On Linux, use it only for testing. It needs the
programs *ps* and *lsof* (Debian: *procps*, *lsof*). Avoid machines with NFS mounts:
*lsof* may not identify files and sockets there, which services, forwarded ports and
checkpoints rely on.

*scripts/build portable* writes build/portable/gpl. With CMake, pass *-DGPL_PORTABLE=ON*.

## Differences from Linux

These apply to macOS and to the portable build:

Isolation
	There is no system worker. Jobs run under the worker's account, can open GPUs that they
	were not given, and can change an uploaded Python environment.

Withheld files
	A worker cannot notice that a job reads one, so such a job fails to start, with 125. Send
	the path with *--data*, or list it in _.gplignore_. This also applies to the top-level
	files of a job that is submitted from a home directory.

Daemons
	gpl finds detached processes by the variable *GPL_SUPERVISOR*. One that removes it, or
	that keeps forking, can outlive the job. So can a macOS system program such as
	_/bin/bash_ in a new session, because its environment is hidden. A warm interpreter's
	daemons end with the interpreter.

Killing gpl
	If a job's guard and keeper are both killed, the command keeps running.

Limits
	Memory and process limits are sampled. When memory runs out, the kernel does not prefer
	jobs to the worker.

Logs
	Each stream keeps its order, but writes to stdout and stderr in quick succession may
	change places.

Inputs
	Every task gets a new copy, without overlays or reuse, so large inputs cost more time and
	space.

Absolute paths
	A worker cannot mount a job's copy, so *--same-path* needs a Linux worker.

Checkpoints
	gpl recognizes an interrupted save only by file times, and only after SIGKILL. Part of
	such a save can become the latest checkpoint, and a recent complete save can be left out.
	The job gets a warning, and *gpl rerun --resume --generation previous* takes the one before.
	Write each save outside the checkpoint directory, and rename it into place as one file.

Python calls
	Each *submit* checks the times of the project's files. Above 2,000 files, it also waits
	for the peer. Use *map* or an actor for many short calls.

Ports
	Other users' sockets are not visible, so a port that another user takes is reported as
	having no listener.

MPI
	Each node needs its own machine, and all need the same operating system. Ranks start in
	the job's directory, even if a script changes directory before *mpirun*.

JAX on CPUs
	gpl cannot correct an entry in _/etc/hosts_ that maps the host name to loopback, and
	warns instead.

Machine facts
	CPU affinity, cgroup quotas and emulators, including Rosetta, are not detected.

These apply only to the portable build:

Forwarded ports
	Each new connection runs *lsof*, which delays it and the other connections. The worker
	rechecks the owner of a port only every 200 ms.

Background processes
	Only writes that change a file's size count as activity. Open files with control
	characters in their names are not recognized, and neither is the use of a GPU.

Measurements
	Shared memory counts once for each process, CPU time has whole seconds and omits ended
	processes, and threads do not count toward the process limit.

Log limit
	At the limit or on a full disk, the whole tail of a log is dropped at once.

*gpl worker restart*
	It checks the caller's configuration instead of the worker's options and environment.

*gpl worker install*
	It cannot take over a running worker. Stop the worker first.

Batch scripts
	The job's environment, including secrets, is kept in a private file in its temporary
	directory.

Clock
	Time limits and leases may not count a suspend. Do not suspend a worker whose jobs
	restart on loss.

Storage
	Durability after a power cut depends on the system's *fsync* and *sync*. Network file
	systems are not recognized.

Connections
	Without TCP user timeouts, a dead connection can take longer to notice. Withdrawing a
	stuck submission also resets idle connections between peers.

## ARM

The aarch64 binary is linked for page sizes up to 64 KiB. *scripts/test arm* runs it under
qemu-user with pages of 4 and 64 KiB, and needs Linux 6.7 or newer. qemu-user 7.2 cannot
test the following:

- Discovery by mDNS, for lack of IP_MULTICAST_ALL and MCAST_JOIN_GROUP.
- The cleanup of a job's orphaned processes, for lack of PR_SET_CHILD_SUBREAPER.
- The system worker's job isolation, for lack of openat2, open_tree and mount_setattr.
- Mount namespaces without root, for lack of unshare(CLONE_NEWUSER).
- The reason for a failed exec, for lack of shared memory after vfork.
- Socket lookup through netlink, for lack of NETLINK_SOCK_DIAG.
- A kernel with 64 KiB pages, ARM's memory ordering, GPUs and speed, because it uses the
  host's kernel and hardware.

# BUILDING

_docs/installing.md_ has the commands. These settings affect a build:

*CXX*
	Selects the compiler of a new build directory: GCC 16 or clang 22, or a newer one. The
	default is the first of *g++* and *g++-16* that is new enough. On Linux, clang uses the
	C++ library of that GCC. With conda-forge's GCC, the build uses the system's C library.

*XDG_CACHE_HOME*
	Downloaded tools are in its _gpl/toolchain_. The default is _~/.cache_, and the path must
	not contain a space. GCC and CMake take about 1.5 GB. The tools are never updated: delete
	that directory and run *scripts/build* to get the current builds of the same versions.

*CMAKE_BUILD_PARALLEL_LEVEL*
	Limits parallel compilers. pip's default is one per CPU and per 2 GiB of memory.

*-DGPL_HARDEN=OFF*
	Leaves out the run-time checks.

*-DGPL_WERROR=ON*
	Makes the warnings of g++ and of the macOS build errors. Off by default.

*-DCHART_JS=FILE*
	The *chart.min.js* of Chart.js 3.9, which is compiled into *gpl web*.

*-DHTTP_PARSER=FILE*, *-DHTTP_PARSER_HEADER=FILE*
	The paths of *libhttp_parser.a* and *http_parser.h*.

Each package contains *THIRD-PARTY-NOTICES*, with the licenses of the libraries in the
binary. The file is in *share/doc/gpl*, or in the wheel's *.dist-info* directory. Its
texts come from the build machine's Debian packages, and packaging warns if one is
missing.

The Linux binary is position-independent, with full RELRO and a non-executable stack.
gpl's code is compiled with a stack protector, stack-clash protection,
*\_FORTIFY_SOURCE=3* and the assertions of libstdc++. A failed check ends the process with
a report. The macOS build adds only the stack protector to the system's defaults.

## Cross-building for ARM

*scripts/build aarch64* installs qemu-user and conda-forge's newest cross compiler, which
must be GCC 15 or newer. It downloads Debian's arm64 libraries, including glibc, into
build-aarch64. It adds no dpkg architecture and no binfmt handler.
*scripts/package* then writes a tarball, a Debian package and a wheel into build.

## Cross-building for macOS

*scripts/build macos* writes build-macos/gpl, which loads only libSystem and has an ad hoc
signature. It uses zig 0.17 from PATH, or installs the package *ziglang* from PyPI into the
cache. *scripts/test macos* builds with warnings as errors, and inspects the Mach-O
header, the signature and the packages.

The first build compiles libsodium, zstd, pugixml, http-parser and utf8proc from Debian's
source packages into build-macos/libraries. If apt's mirror lacks the newest source of a library,
the build uses an older one and warns each time. Do not distribute that binary. Delete the
directory to try again.

## Building on a Mac

*scripts/build* needs a current version of Apple's Command Line Tools, and installs the
missing Homebrew formulae. Two dependencies of *gpl web* have no usable formula, so it
downloads them into build/libraries and verifies their checksums:

http-parser 2.9.4
	Its last upstream release. It lacks Debian's patches, including the fix for
	CVE-2020-8287. The cross-built binary has them.

Chart.js 3.9.1
	From *npm pack*. The formula node is installed if npm is missing.

*scripts/test smoke* builds gpl first unless *GPL_BINARY* is set. It needs Python 3.9 or
newer, and no root. Its workers use temporary directories and listen only on loopback.

# COMPATIBILITY

Commands, flags, exit codes, JSON keys and values, configuration keys, job variables and
the Python API keep working in later releases. State directories of an earlier release
open with all their contents.

A command and its peer must have the same protocol number, which only a release with a new
minor or major version changes. Otherwise the command names both versions and the fix, and
exits with 125. It does not run the job locally instead. If your private queue still runs an
earlier release, *gpl worker restart* replaces its peer and keeps its jobs.

# ENVIRONMENT

These variables affect *gpl* itself. For the variables that a job receives, such as
*GPL_PORT*, see *gpl-run*(1).

*GPL_PEERS*
	Peers to connect to instead of this machine's, as _HOST_[:_PORT_],... It requires a
	key, except for entries of the form ssh://[_USER_@]_HOST_[:_PORT_]. *--peers* overrides
	it. The value private:// selects the private queue, whose jobs have it set.

*GPL_NO_DEFAULT*
	Project defaults to ignore, as for *--no-default* in *gpl-run*(1). It applies to all
	commands.

*GPL_FALLBACK_ENVIRONMENT*
	The value of *--environment* if neither an option nor the project gives one.
	*gpulayer*(3) sets it.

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
	The counter of job numbers, and ended jobs that the private queue has yet to import.

_~/.local/state/gpl/MACHINE/scratch/_
	The state of child peers, until the private queue has imported their jobs.

_~/.local/state/gpl/MACHINE/last-crash_
	The report of the latest crash of the peer, the keeper or one of their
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

_.gpl.toml_, _pyproject.toml_, _~/.config/gpl/trusted-projects_
	A project's default options, and your permissions for them. See *gpl-job*(5).

_.gplignore_
	Patterns for files that are not staged. See STAGING in *gpl-run*(1).

# SEE ALSO

*gpl-run*(1), *gpl-job*(5), *gpl.toml*(5), *gpl-launcher*(5), *gpl-wal*(5), *gpulayer*(3),
*gpl-protocol*(7), *gpl-sbatch*(7)
