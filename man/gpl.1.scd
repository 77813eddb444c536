gpl(1)

# NAME

gpl - run a workload where it fits, with its files

# SYNOPSIS

*gpl run* [_OPTIONS_] *--* _COMMAND_ [_ARG_...]++
*gpl run* [_OPTIONS_] _JOB.toml_++
*gpl submit* [_OPTIONS_] *--* _COMMAND_ [_ARG_...]++
*gpl call*|*map* [_OPTIONS_] _FILE.py_:_FUNC_ [_ARG_...]++
*gpl status* [_OPTIONS_] [_JOB_...]++
*gpl explain*|*logs*|*attach* [_OPTIONS_] _JOB_++
*gpl wait*|*cancel*|*hold*|*release*|*rerun* [_OPTIONS_] _JOB_...++
*gpl exec* [_OPTIONS_] _JOB_ [*--*] _COMMAND_ [_ARG_...]++
*gpl get* [_OPTIONS_] _JOB_ [_PATTERN_...]++
*gpl worker*|*coordinator*|*leave*|*doctor* [_OPTIONS_]++
*gpl peers* [_OPTIONS_] [*drain*|*resume* [_PEER_]|*forget* _PEER_]++
*gpl key* *show*|*new*|*set*|*derive*++
*gpl history* [_OPTIONS_]++
*gpl data* [*ls*|*rm*|*pin*|*unpin*]++
*gpl devices* [_OPTIONS_]++
*gpl match* _SPECIFIER_ *--version* _VERSION_++
*gpl python* *--install*|*--path*++
*gpl completion* *bash*|*zsh*|*fish*++
*gpl --help*, *gpl --version*

# DESCRIPTION

*gpl* takes a workload, gets its code and data to where it runs, starts it, streams what it
prints, and brings results and exit code back. A workload is a command in any language, or a Python function.

With nothing set up a job runs in the *gpl* process itself (the embedded peer): there is nothing to configure and no
daemon. *gpl worker* makes the machine a cluster of one: jobs are queued, survive their client, the daemon and its
restart, and are watched, cancelled and fetched by number. *gpl worker --join* on a second machine makes that one of
the same cluster: a job runs on whichever fits, and every command works on any. One job may have several of them at once:
*gpl-launcher*(5).

# COMMANDS

*run*
	Runs a command, or the job of a file, in a private copy of the current folder, and waits for
	it. See *gpl-run*(1).

*submit*
	Queues the same job, and prints its number. See *gpl-submit*(1).

*call*
	Calls a Python function, and prints its result. See *gpl-call*(1).

*map*
	The same for each line of standard input. See *gpl-map*(1).

*status*
	Shows the cluster, its peers and its jobs, or all of one job. See *gpl-status*(1).

*top*
	The same, live. See *gpl-top*(1).

*explain*
	Says why a job waits. See *gpl-explain*(1).

*wait*
	Waits until jobs have ended. See *gpl-wait*(1).

*logs*
	Prints what a job has written. See *gpl-logs*(1).

*attach*
	Takes up a job as if *gpl run* had begun it here. See *gpl-attach*(1).

*cancel*
	Cancels jobs. See *gpl-cancel*(1).

*hold*
	Keeps jobs from being started. See *gpl-hold*(1).

*release*
	Lets them be started again. See *gpl-release*(1).

*modify*
	Changes their priority, time limit or name. See *gpl-modify*(1).

*exec*
	Runs a command inside a job that runs. See *gpl-exec*(1).

*rsh*
	Within a job of *--nodes*: runs a command on another node. See *gpl-rsh*(1).

*rerun*
	Submits jobs again, with the files as they are now. See *gpl-rerun*(1).

*get*
	Brings back files that a run made and that nobody had asked for. See *gpl-get*(1).

*forget*
	Frees them. See *gpl-forget*(1).

*history*
	Lists the runs whose files are kept. See *gpl-history*(1).

*data*
	Lists what peers keep for the next run; removes and pins it. See *gpl-data*(1).

*devices*
	Shows this machine's accelerators and Python environments. See *gpl-devices*(1).

*worker*
	Lends this machine to jobs. See *gpl-worker*(1).

*coordinator*
	Queues jobs and lends nothing. See *gpl-coordinator*(1).

*peers*
	Lists the cluster's peers; drains, resumes and forgets them. See *gpl-peers*(1).

*leave*
	Takes this machine's peer out of its cluster for good. See *gpl-leave*(1).

*key*
	Shows, makes, takes over and derives the cluster's key. See *gpl-key*(1).

*doctor*
	Says what is wrong with this set-up. See *gpl-doctor*(1).

*match*
	Says whether a Python package's version satisfies a specifier. See *gpl-match*(1).

*python*
	Gives Python the package *gpulayer*(3). See *gpl-python*(1).

*completion*
	Prints the completions for a shell. See *gpl-completion*(1).

*wal*
	Checks or prints the write-ahead log of a peer. See *gpl-wal*(1).

Each takes *-h* or *--help*. Options may stand anywhere among its words, up to a *--*.

# JOBS

_JOB_ is a number: *5*; a list of them: *1-3,8*; a task of one: *5.17*, *last.17*; *last* or *all*: of the caller's own jobs, or
with *--everyone* of everyone's. The number of a job is printed by *gpl submit* and shown by *gpl status*.

A word that has more than digits, dots, commas and dashes is the *--name* of one of the caller's jobs in the cluster: of the one that has not ended, if there is
one. Where that leaves several, nothing is done and their numbers are told. A pattern (*'sweep-\*'*) is all that match.
*gpl get* takes a name as its first word only, and *--after* takes none.

# EXIT STATUS

Of *gpl run*, and of *gpl wait* and *gpl attach*, which have the job's:

the command's own
	the command ended by itself, with any code from 0 to 255

*128+N*
	signal N ended the command: 137 for SIGKILL, 143 for SIGTERM

*2*
	usage: the command line or the job file is wrong; nothing ran

*124*
	the time limit ended the command

*125*
	*gpl* itself failed: it could not run the job, or could not bring a result back, the job's guard
	process was killed, or no peer of the cluster answers

*126*
	the command was found and could not be executed

*127*
	the command was not found

*129*
	*gpl* got SIGHUP, and ended the job

*130*
	the job was cancelled, as by a second SIGINT (Ctrl-C)

*131*
	Ctrl-\\ has left the job, which goes on

*141*
	the reader of the job's output was gone, and the job was stopped

A command may end with any of these codes of its own; the object of *gpl run --json* tells them
apart. When a result could not be brought back, the code is 125 only where the command's was 0.

Of *gpl exec* the command's, 125 when gpl itself failed. Of every other command: 0, 1 (the answer is no, or
something failed), 2 (usage), 125 (no peer answers). 141 when the reader of its output was gone.

# STREAMS

The job's standard output goes to standard output and its standard error to standard error, byte for
byte: nothing is added, changed or cut. A slow reader makes the job wait, as on any pipe. When a write
fails for another reason (a full disk, say), the job goes on, the rest of its output is kept for
*gpl get* as _job-N.stdout_ or _job-N.stderr_, a line says so, and the exit code stays the command's.

What *gpl* has to say for itself goes to standard error, in lines that begin with "gpl: ". On a clean
run there are none, but for the line about files that the command made and that were not brought
back. *--quiet* (*-q*) drops these lines, those about errors that keep *gpl* from trying aside.

The job's standard input is empty unless *--stdin* passes it on: a loop that reads lines from its
standard input loses none to a *gpl run* inside of it.

# SIGNALS

What *gpl run* does when it gets a signal, while the job runs. Where a peer runs the job, SIGHUP and SIGKILL leave
it alone: *gpl-run*(1), THROUGH A PEER.

SIGINT
	The job's process group gets it. A second one kills the job: exit 130.

SIGQUIT
	Ctrl-\\ leaves the job running: exit 131. Without a peer a line says that it cannot be left.

SIGTERM, SIGUSR1, SIGUSR2
	The job's process group gets it.

SIGHUP
	The job is ended, by SIGTERM and 10 seconds later SIGKILL: exit 129. (*nohup*(1) makes *gpl*
	ignore the signal, as usual.)

SIGKILL
	The job is ended by its guard, by SIGTERM and 2 seconds later SIGKILL. What it made is kept for
	*gpl get*.

A signal that was ignored when *gpl* began stays ignored. A signal during the copying of files ends
*gpl run* with 128+N, and nothing is left.

The job runs in a session of its own, without a controlling terminal: Ctrl-C and Ctrl-\\ reach it
through *gpl* alone, and Ctrl-Z stops *gpl* and not the job.

# ENVIRONMENT

*GPL_PEERS*
	The peers to ask, instead of this machine's: _HOST_[:_PORT_],... as *--peers* of *gpl-run*(1), which goes before
	it. It takes a key.

*NO_COLOR*
	When it is set to anything, nothing is coloured.

*XDG_STATE_HOME*
	Where state is kept, instead of _~/.local/state_.

*XDG_CONFIG_HOME*
	Where the configuration is, instead of _~/.config_.

*TMPDIR*
	Where the temporary folders of jobs are made, instead of _/tmp_.

*HOME*
	The home folder, from which nothing is staged and which the folders above are in. A job's own
	HOME comes from _/etc/passwd_.

What of the environment a job gets: *gpl-run*(1).

# FILES

_~/.config/gpl/gpl.toml_
	The configuration, *gpl.toml*(5). It need not exist.

_~/.config/gpl/cluster.key_
	The key of a cluster, or one derived from it, *gpl-key*(1). Where there is one and no peer answers, *gpl run* fails
	with 125 unless *--local* is given: a job that was meant for a cluster never runs here unasked.

_~/.local/state/gpl/MACHINE/jobs/_
	The jobs of this user on this machine, one folder each, named by number. _MACHINE_ is the content
	of _/etc/machine-id_, or the host's name where there is none, when gpl was first used, since home folders are shared
	between machines; when it changes the folder is still found, by its file _machine_. A run that left nothing to
	fetch has no folder. *gpl-architecture*(7) lists the files.

_~/.local/state/gpl/MACHINE/peer.sock_
	The socket of this machine's peer; what else is there: *gpl-worker*(1).

_~/.local/state/gpl/MACHINE/client.key_
	The pair of keys by which peers on other machines know who asks, made at first need: jobs that were submitted to
	them are this pair's.

_~/.local/state/gpl/MACHINE/seen-peers_
	Where peers answered the last time that they had to be looked for, to be asked first the next time.

_.gplignore_
	What of a folder is not staged, *gpl-run*(1).

# SEE ALSO

*gpl-run*(1), *gpl-submit*(1), *gpl-status*(1), *gpl-explain*(1), *gpl-wait*(1), *gpl-logs*(1), *gpl-attach*(1),
*gpl-cancel*(1), *gpl-hold*(1), *gpl-release*(1), *gpl-exec*(1), *gpl-rerun*(1), *gpl-get*(1), *gpl-history*(1),
*gpl-top*(1), *gpl-modify*(1), *gpl-forget*(1),
*gpl-data*(1), *gpl-devices*(1), *gpl-worker*(1), *gpl-coordinator*(1), *gpl-peers*(1), *gpl-leave*(1), *gpl-key*(1), *gpl-doctor*(1),
*gpl-call*(1), *gpl-map*(1), *gpl-python*(1), *gpulayer*(3), *gpl-rsh*(1), *gpl-launcher*(5),
*gpl-match*(1), *gpl-completion*(1), *gpl-wal*(1), *gpl.toml*(5), *gpl-job*(5), *gpl-wal*(5), *gpl-architecture*(7),
*gpl-protocol*(7)
