gpl-run(1)

# NAME

gpl-run - run a command in a private copy of this folder

# SYNOPSIS

*gpl run* [_OPTIONS_] *--* _COMMAND_ [_ARG_...]++
*gpl run* [_OPTIONS_] _JOB.toml_

# DESCRIPTION

Copies the current folder, runs _COMMAND_ in the copy, streams its output, waits for it, brings
results back, and exits with the command's exit code. The words after *--* are the command's, exactly:
no shell looks at them. _COMMAND_ is looked up on the job's PATH; with a slash in it, it is a path from
the job's folder.

With _JOB.toml_ the command and its options come from a file, *gpl-job*(5). Options on the command
line come on top: *--env*, *--out* and *--stage* are added to those of the file, others replace them.

Where a peer runs on this machine, *gpl-worker*(1), or there is the key of a cluster, *gpl-key*(1), the job goes to the
cluster and runs on whichever machine fits: see THROUGH A PEER. Else it runs here, at once, in the *gpl* process itself,
and ends with it.

# OPTIONS

*--name* _NAME_
	A name for listings: *gpl history* shows it instead of the command.

*--env* _K_[=_V_]
	Sets _K_ in the job's environment to _V_, or without =_V_ to its value here; nothing is set when
	there is none here. May be repeated; the last one of a name counts.

*--secret* _K_
	Sets _K_ in the job's environment to its value here, for a password or a token: it is in no listing, no
	log and no JSON, and is kept only while the job is. May be repeated.

*--stdin*
	Also *-i*. Passes standard input on. Without it the job reads end of file at once. When this *gpl run* is gone, as with its
	machine, the job reads end of file 5 minutes later.

*--tty*
	Also *-t*. Gives the job a terminal, on whichever machine, with the size, TERM, COLORTERM and LANG of this one: for a
	shell, a debugger, an editor. All keys go to it, Ctrl-C too, but Ctrl-\\: that leaves it, and *gpl attach* takes it up
	anywhere. A link that is lost pauses it. All that it writes is standard output. Not for arrays or *--nodes*.

*--time-limit* _DUR_
	Ends the job with SIGTERM when it has run for so long, and with SIGKILL 10 seconds after that; exit
	124. _DUR_ is 90s, 10m, 1h30m, 2d, 500ms (units d h m s ms, largest first) or HH:MM:SS. A bare
	number is refused, since tools differ on its unit. The time in which a machine sleeps counts; the
	time in which files are copied does not.

*--retries* _N_
	Starts the job again, up to _N_ times, when it ended otherwise than with exit code 0; not when it was
	cancelled. Each attempt has a fresh copy of the files but for its *--checkpoint*. It waits
	before that: 100 ms, and longer each time, up to a minute. Needs a peer.

*--retry-on* _CODES_
	With *--retries*: only after these exit codes, *1,137*. 128+N is signal N.
	A lost machine is a matter of *--on-loss*. Needs a peer.

*--on-loss* _WAY_
	What becomes of it while its machine is out of reach: *wait*, the default: it goes on there, and its fate
	is settled when the machine is back; *retry*: it is ended there after 3 minutes, and started elsewhere;
	*fail*: it has failed. Needs a peer. As long as the new attempt writes what the lost one wrote, that is
	not shown again (but with *--retries*, and of an array, all is).

*--priority* _N_
	Jobs with a higher one go first; among equals the older one. Default: 0; may be negative. Needs a peer.

*--after* _JOB_[:_HOW_]
	Does not start before that job (a number, or *last*) has ended: *ok*, the default: with exit code 0; *any*: however; *fail*:
	otherwise than with 0. When it ended in another way, this job ends as one that cannot be started, with
	125. May be repeated: all of them. Needs a peer.

*--allow-pending*
	Queues the job although no known machine could run it: one that can may join. Needs a peer.

*--array* _TASKS_[%_N_]
	Runs the command once for each number, up to _N_ of them at once. _TASKS_ is as in Slurm: a range (*0-999*), one with
	a step (*0-99:10*), or a list of such and of numbers (*1,5,10-20*), with 1,000 gaps at most. See ARRAYS. Needs a peer.

*--each-line* _FILE_
	Runs the command once for each line of _FILE_ (*-*: standard input), which is its last word. With *--array* only
	those lines, counted from 0; *--array %8* runs 8 at once. Needs a peer.

*--nodes* _N_[-_M_]
	Runs it on _N_ machines at once, or on up to _M_ if they are free. What it needs, it needs of each. See
	*gpl-launcher*(5).

*--ranks-per-node* _N_
	So many processes on each.

*--launcher* _NAME_
	For a command that calls its launcher itself, or the file of one's own.

*--start-timeout* _DUR_
	How long nodes wait for each other before the start; 5m.

*--max-failures* _N_
	Cancels what is left of an array once _N_ of its tasks have failed; of short ones some more may have run by then.
	*gpl rerun --failed* takes the cancelled ones too.

*--output-dir* _DIR_
	Writes what each task of an array writes, its standard error too, to _DIR_/_TASK_.out, and not to standard output.
	Silent tasks get an empty file at the end, unless some were cancelled: then what an earlier run has left in their files
	stays. A file that cannot be written makes the exit code 125. Needs a peer.

*--out* _PATTERN_
	Brings back the new and changed files that match, to the current folder, when the job has ended,
	whether it failed or not. May be repeated. See RESULTS.

*--stage* _PATH_
	Takes _PATH_ and everything below it along, whatever the ignore rules say. May be repeated. See
	STAGING.

*--data* _PATH_[=_NAME_]
	Takes a file or folder along from anywhere, whatever the ignore rules say and how large it is, as _NAME_ in
	the job's folder; without _NAME_ under the last part of its path. Of links that lead out of it, what they
	lead to is taken. _JOB_:_PATH_ takes what another job made:
	its number, or *last*, and the path in its folder. May be repeated. It stays on the peers for the next run, which
	goes first to where it is: *gpl-data*(1).

*--checkpoint* _DIR_
	A folder of the job that outlives its try and its machine. Needs a peer. See CHECKPOINTS.

*--checkpoint-every* _DUR_
	How often it is saved while the job runs; 5m.

*--no-git*
	Tells the job nothing of this folder's repository.

*--no-stage*
	Runs the command in the current folder itself. Nothing is copied, nothing needs to be brought back,
	and nothing is kept; *--out* has nothing to do.

*--gpus* _N_
	Needs _N_ GPUs of one kind, for itself alone. Any other option about GPUs asks for one.

*--gpu* _KIND_
	Of this kind: *cuda*, *rocm*, *mps*, *xpu*, or *any*.

*--gpu-memory* _SIZE_
	With so much memory each: 16G, 24Gi. A part of it that is used outside gpl does not count.

*--gpu-share*
	Takes only that memory of a GPU: other jobs with *--gpu-share* may use the rest. Nothing keeps a job
	from using more than it said.

*--gpu-model* _GLOB_
	Whose name matches, without case: *'\*A100\*'*.

*--compute-capability* _V_
	NVIDIA's, at least: 8.0.

*--cpus* _N_
	Needs _N_ processors, and sets *OMP_NUM_THREADS*. Default: through a peer 1, else the machine's; nothing
	is set.

*--memory* _SIZE_
	Needs so much memory of a machine: through a peer no other job gets it. Nothing enforces it.

*--framework* _SPEC_
	Needs a framework in a Python environment, with a version specifier of PEP 440: *'torch>=2.1'*,
	*jax*, *onnxruntime-gpu*. *torch.cuda*, *jax.rocm* and the like need a build that can drive that kind
	of device, and such a device. Pre-releases count as any other version: 1.13.0a0 is below 1.13. May be
	repeated; one environment has to have them all: the job's own (see PYTHON), or without one any of the
	machine's. Known are torch, jax, jaxlib, tensorflow, cupy, mlx, onnxruntime, tensorrt, triton, transformers, vllm
	and numpy; other packages come with the job's environment, and cannot be asked for.

*--integration* _NAME_
	pytorch, jax, cupy, tensorflow, mlx or onnxruntime: needs that framework, in a build for the kind of *--gpu*. JAX
	is told when it has no GPU; it and TensorFlow, with *--gpu-share*, not to take all memory.

*--environment* _NAME_
	In place of the active one: a folder of this machine, which then is the job's own; else one of the
	worker, by its name in *gpl devices* ('~/venvs/llm', in quotes) or its folder there; or *none*. See PYTHON.

*--on* _PEER_
	Needs this machine: by its name, which *gpl peers* and *gpl devices* show, or where several have it by its id, which
	*gpl peers --json* does.

*--label* _K=V_
	Needs a machine with that label. The embedded peer has none.

*--explain*
	Says where the job would run now, and for every machine why or why not; runs nothing. Exit 0: it
	fits; 1: it does not.

*--dry-run*
	Shows what would be taken along as a tree of sizes, and what is left out by which rule; sends and runs
	nothing. With *--json*: *schema*, *files*, *left_out* (*path*, *rule*) and *python* (*root*, *travels*,
	*files*, *size_bytes*).

*--local*
	Runs the job in the *gpl* process itself, even where a peer runs here, or *GPL_PEERS*, *--peers* or a cluster
	key name a cluster.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, the first that answers, and no other: names or addresses, IPv6 with a port in brackets; without a
	port 7457. It takes a key, *gpl-key*(1), and goes before *GPL_PEERS*, which is the same.

*--json*
	Prints one object to standard output when all is over; the job's standard output goes to standard
	error. See JSON.

*--quiet*
	Says nothing of gpl's own but what goes wrong: a command that cannot be started, results that
	cannot be written. Files that were not brought back are kept as ever.

*--help*
	Prints a summary.

# THROUGH A PEER

The peer that is asked is the first of these that answers:

. of those that *--peers*, or else *GPL_PEERS*, names: if there are any, no other is asked
. this machine's own; when the machine is of a cluster and its peer is silent, for 10 seconds
. the system's, where the caller may use it (group gpl) and has no peer
. with a key: those of _peers_ in *gpl.toml*(5)
. with a key: whichever announces itself on this network, by mDNS, within 2 seconds

Where none does, and this machine has a key or is of a cluster, *gpl run* fails with 125: a job that was meant for a
cluster never runs here unasked. *--local* asks for it.

The job is submitted to that peer, and *gpl run* stays with it: output, exit code, signals and results are the same as
without, wherever the job runs. What differs:

- The job waits for its turn. A wait of more than a second is told on a terminal, with what it waits for; elsewhere
  once, after ten.
- Its files are safe with the peer before it starts, and it is not *gpl*'s child: it survives the client, the peer's
  crash and the peer's restart. While the peer is away *gpl run* waits, says so, and goes on without a byte lost; one
  that was asked over the network goes on with any other that it has heard of.
- Ctrl-\\ (exit 131), SIGHUP, a lost connection, and SIGKILL to *gpl run* leave it alone: it goes on, *gpl status* says that its client
  is gone, and *gpl attach* takes it up. Ctrl-C interrupts it, twice cancels it; while it waits, once is enough,
  as with *--retries*. When the cluster does not answer within four seconds, a process (_gpl-cancel_) stays behind and
  tells it as soon as it does, for a day. A job that it had not taken is withdrawn; one that it had may begin meanwhile.
- What it made and was not brought back is kept with the peer, for *gpl get* from anywhere.
- PATH and LANG of the job are those of the process of the peer that runs it, but for the caller's Python (PYTHON).
- A job without *--cpus* has one processor.
- Its files go where it runs as far as they are not there yet, and a second machine, if one answers, has them before
  the job is acknowledged; a *gpl run* of 1 MiB or more that begins at once waits a second for that at most.
  With *--no-stage* nothing goes: the folder has to be there too.

# ARRAYS

```
gpl run --array 0-999%64 -- ./score.sh
ls *.wav | gpl run --each-line - --out '*.mp3' -- ./encode.sh
```

One job with many tasks, up to ten million. Each is a run of the command with its own number, *GPL_TASK_ID*, in a copy
of the files of its own, wherever there is room; each counts as one that needs what the job needs. Short ones are given
to a machine many at a time, as far as their numbers have no gap.
Younger jobs wait for all of them, unless they have a higher *--priority*; %_N_ leaves them
room. With *--each-line* the line is the command's last word and *GPL_TASK_LINE*. Batch scripts find
*SLURM_ARRAY_TASK_ID*, *SLURM_ARRAY_TASK_MIN*, *SLURM_ARRAY_TASK_MAX*, *SLURM_ARRAY_TASK_COUNT* and *SLURM_ARRAY_JOB_ID*.

Output comes line by line, each line whole (up to 64 KiB) and after its task's number: *[17] done*. On a terminal a line of progress
stands in its place, and *gpl logs* has the output, or *--output-dir*.
*gpl run* exits with the code of the failing task of the lowest
number, else 0, and says which have failed, and how to see and repeat them. Ctrl-C cancels all.

_JOB_._TASK_ is one task, and _JOB_._FIRST-LAST_ some, for *gpl logs*, *wait*, *get*, *cancel* and *rerun*; *exec* takes
one.

The output of an array is on the machines where its tasks ran, and nowhere else: it is out of reach while they are.
*gpl logs* and *gpl get* then bring the rest, say so, and fail.
*gpl run* and *gpl attach* do the same at the array's end, and exit with 125 unless a task has failed. Which tasks had
ended on a machine that is gone, nobody keeps: they count as they ended, and their files are missing.

A machine that is restarted loses of each slot the task that ran and the next one; among or just behind very short tasks,
up to 200; and tasks that it was given in its very last moment. The others go on. A machine that is lost for good takes
along all that it was given and had not reported: up to two seconds of work a slot, so hundreds of short tasks, and *gpl
status* says how many. Nobody knows which of them had begun. They count as lost, unless *--on-loss retry* lets them run
again; *gpl rerun --failed* does so by hand.

# WHAT A JOB NEEDS

A job that no machine could run, even an empty one, is refused with exit 125 before anything is copied,
with every reason and with what comes nearest. One that must wait for a GPU says for whom, and waits.

No two jobs on a machine get the same GPU, whoever runs them: each job's devices are locked, under
_/run/lock_ (else _/tmp_), until its last process has ended. A job gets the least
capable devices that serve. It sees these and no other: *CUDA_VISIBLE_DEVICES* with
*CUDA_DEVICE_ORDER=PCI_BUS_ID*, *ROCR_VISIBLE_DEVICES* or *ZE_AFFINITY_MASK*, and *GPL_GPUS* names them.
A card in MIG mode is given out by the slice, one a job.

*--explain* with *--json* prints *schema*, *verdict* (fits, waiting, never), *headline*, *asked*, *peers*
(*peer*, *fits*: yes, soon, no; *report_age_ms*, *free_by_ms*, *reasons*, *placement*) and *nearest*. A reason
has a stable *code* (framework_missing, framework_version, gpu_held, ...), *subject*, *asked*, *has*, *free*,
*holder* and *text*; what is not known is null.

# PYTHON

The environment that is active where a job is submitted belongs to it: *VIRTUAL_ENV*; *CONDA_PREFIX*; the _.venv_ of
this folder, or of the project (_pyproject.toml_) that it lies in, which comes before conda's base; or python3 on PATH
if that is pyenv's or a venv's. Its _bin_ is first on the job's PATH, with a *python* also where it has only *python3*.
It is no part of the copy of the folder: _.venv/bin/python_ as _COMMAND_ works, a script that activates it does not.

A machine has it when it has one with the same minor version of Python and the same distributions in the same versions,
wherever that lies. If a machine that could run the job does not, it travels: by content, so once, and later only what
has changed. There it is read-only, and runs under that machine's Python of the same minor version; conda's environments
and uv's builds of Python bring their interpreter. Editable installs come with their source, by its ignore rules;
those in this folder are
imported from the job's copy of it (*GPL_FOLDER*). Libraries of the system do not travel.

The job is refused, with the reason, where the environment is built for another architecture, where its wheels need a
newer C library, or where there is no such Python. *--framework* is asked of this environment and no other (but pyenv's
gives way, with a line, when it lacks the framework). A job with GPUs is refused if the environment has torch, JAX or
their like and none of them can drive those; the refusal names an environment of the worker that can.

One that did not have to travel is used where it lies, editable installs too. If its packages are changed before the
job begins, the job's first line says so on the caller's machine; on another one the job does not begin.

# STAGING

The copy is made when *gpl run* begins, so that editing a file while the job runs changes nothing for
it. Where the file system can share blocks (Btrfs, XFS), a copy takes neither time nor space.

On a peer, the copy of more than 200 files or 8 MiB is an overlay where the system allows one: nothing is copied but
what the job writes to. Two things differ there. *rename*(2) of a folder that was taken along fails with EXDEV (*mv*(1)
copes). And a job of a worker that is not root is in a user namespace: it keeps its user and the rights of its groups,
but others' files show as nobody's, and set-user-ID programs such as sudo gain nothing. *overlay = false* in
*gpl.toml*(5) turns it off.

On a terminal, files that take more than a moment to travel have a line with their size, the rate and the time left.

What is taken:

- In a git work tree: the tracked files as they are on disk, and the untracked ones that no ignore rule
  of git's leaves out (_.gitignore_, _.git/info/exclude_, *core.excludesFile*): the set of *git ls-files
  -co --exclude-standard*. In submodules and nested work trees their own rules hold. Tracked files are
  never ignored. *git*(1) is asked, and made to run nothing that the repository names.
- Where git is not installed, or refuses the folder (it belongs to another user, its index is damaged): what the
  _.gitignore_ files leave, and a line says why.
- Elsewhere: what the _.gitignore_ files of the folder and below leave.
- In both, _.gplignore_ files come on top, in the same format (*gitignore*(5)). What a _.gplignore_
  says of a path holds, also against git's rules: it leaves out tracked files too, and its *!* patterns
  bring back what a _.gitignore_ left out.
- Empty folders are taken. _.git_ is not: see GIT.
- When a job fails and its last output names a path that is here and was not taken, a line says so, with the rule;
  in that folder also *gpl wait*, *logs* and *status* _JOB_ do.

*--stage* _PATH_ takes a path whatever the rules say; *--stage .* takes all. The path must lie in the
current folder. A link that *--stage* names and that leads out of the folder is replaced by a copy of
what it leads to. Of other links the link itself is taken, and a line warns of one that leads out of the
copy or to something left out. Sockets, FIFOs, devices and files that may not be read are left out,
with a line that names them.

From the home folder and from _/_ nothing is staged but what *--stage* names: the command runs in an
empty folder, and a line says so.

Over 1 GiB (holes of sparse files aside) or 100,000 files, *gpl run* fails with 125 and lists the largest
folders. What *--stage* names does not count: *--stage .* insists.

A file keeps its mode (the permission bits) and modification time. One that changes while it is copied is
taken as it is, with a line that says so.

# GIT

In the copy of a work tree, *git rev-parse*, *describe*, *status*, *log -1*, *diff* and *remote* answer as they did here
at the submit. GPL_GIT_COMMIT is HEAD, and GPL_GIT_DIRTY 1 where a tracked file was changed, else 0.

For that the job gets a small _.git_ of its own, of which nothing is a result. It has the names of all tracked files; the
commits back to the nearest tag and to the upstream branch, without their files; the committed content of changed files up
to 16 MiB; and the remotes without passwords or tokens. What needs more (*log -p*, *checkout*) fails, and git does not
notice what the job changes in files that were clean: *--stage .git* takes the whole repository. From a folder below the
top, git's work tree is a stand-in: *status* names paths from the top, and it has only the changed tracked files, also
those outside of the folder. Below a _.gplignore_, the content of those and of deleted files stays here, and *diff* fails.
Submodules get their own. Filters that the repository itself names are not run: a file that needs one may count as changed.

# CHECKPOINTS

With *--checkpoint* _DIR_ that folder is copied to a second machine every five minutes, and when a try ends unless it is
lost. The copy before stays until the new one is whole on both; only what has changed travels. The next try (*--retries*,
*--on-loss retry*) finds it in its place on whichever machine, *gpl get* brings it, and *gpl status* _JOB_ says when it was
saved and where. A new job begins with it by *--data* _JOB_:_DIR_.

A copy is of one moment: it is taken again when a file changed meanwhile, and waits for files that are open for writing;
one of up to 256 MiB that is so, or grows, for 20 seconds is taken for a log, as it is. Where no second machine takes it,
the first copy and that of a try's end count all the same, on one machine; *gpl status* _JOB_ says why others were not saved.
What a job leaves when it is killed is taken as it is:
write under another name and rename. An empty _DIR_ replaces nothing. Each task of an array, of 1000 at most, has its own;
so has each node of *--nodes*, or else gets that of node 0.

# RESULTS

The results of a run are the files and links below the job's folder that are new or changed since the
command began. A change is seen by the file's change time (ctime), which no program can set back: one
that keeps size and modification time is found too. Not results: folders as such, sockets, FIFOs, and
Python's bytecode caches (_\_\_pycache\_\__ folders).

_PATTERN_ of *--out* is a shell glob for the path from the job's folder: *\** and *?* stand for characters
within a name, *[a-z]* for one of a set, *\*\**/ for any number of folders: *\*.png* takes those of the job's
folder alone, *\*\*/\*.png* those of every folder. A pattern that matches a folder takes everything below
it, as in *--out pred*; a dot takes everything. A line says when a pattern matches nothing; that is
no failure.

A result replaces the file of that name in the current folder, in one step, and never anything outside
of it: where a folder there is a link that leads out, the result is not written through it, a line says
so, and the file is kept.

What was made and not brought back is kept: a line says what, and *gpl get last* brings it, *gpl-get*(1).
Kept files stay for a week at least. After that they are removed, the oldest first, while less than a
tenth of the file system is free. A run that made nothing leaves nothing behind.

A file that was changed here while the job was away is not overwritten by *--out*: the job's comes beside it, as
_NAME.gpl-JOB_, and a line says so.

# ENVIRONMENT OF A JOB

The job does not get the caller's environment, but:

- PATH, LANG and VIRTUAL_ENV of the caller;
- HOME, USER and SHELL from _/etc/passwd_, or, for a user who is not in it, from the environment;
- TMPDIR: an empty folder of its own, mode 0700, removed at the end (one that stayed empty may serve the next job);
- PYTHONUNBUFFERED=1;
- GPL_JOB_ID (the number of the job), GPL_TASK_ID (0, or of an array the task's number), GPL_ATTEMPT (the
  task's tries, from 1; lost ones too), GPL_PEER (this machine's name)
  and GPL_GPUS (empty);
- CUDA_VISIBLE_DEVICES and ROCR_VISIBLE_DEVICES, empty: a job that asked for no GPU sees none. To use
  one today, set them: *--env CUDA_VISIBLE_DEVICES=0*;
- variables that *forward_env* of *gpl.toml*(5) matches; SLURM_\*, OMPI_\* and PMI_\* never this way;
- variables of *--env*, which count for more than all of these.

The job has its own session and process group, standard input, output and error, no other open
descriptor, and every signal at its default.

# HOW A JOB ENDS

A small process, the guard, stands between *gpl run* and the command. Every process of the job is below
it, also one that has made itself a daemon.

When the command's first process ends, what else is left of the job has 700 ms to finish by itself, then
gets SIGTERM, and 300 ms later SIGKILL. So *gpl run* exits a second after its command at most. At the
time limit every process of the job gets SIGTERM, and SIGKILL 10 seconds later; so too after SIGHUP to
*gpl* and when the reader of the job's output has gone (*gpl run ... | head*).

Without a peer: when *gpl run* is killed, even with SIGKILL, the guard ends the job: SIGTERM, and SIGKILL 2 seconds
later. When the guard is killed, *gpl run* kills what is left of the job, and exits with 125.

One case is not covered: when both *gpl run* and its guard are killed with SIGKILL at the same moment,
only the command's own first process is sure to end with them. What that process had started may go on.

# JSON

The object of *--json*, on one line. It is printed when the command ran or could not be started; not
after an error of usage (2) or of gpl's own before that (125). After a signal during the copying of files
the job's number and the times are 0.

*schema*
	1

*job*
	the job's number

*name*
	the name of *--name*, else null

*command*
	the command's words, a list of strings

*outcome*
	an object, below

*exit_status*
	what *gpl run* exits with

*peer*, *attempt*
	where it ran, and which of its attempts ended so; null when none ran

*started_ms*, *ended_ms*
	when the command was started and when nothing of it was left: milliseconds since 1970-01-01 UTC

*user_us*, *system_us*
	CPU time of the command's first process and of those it waited for, in microseconds

*max_rss_bytes*
	the largest resident memory of one of these. These three are null of a job that ran through a peer

*brought_back*
	the files of *--out*, a list of {"path", "bytes"}; *bytes* is null for a link

*kept*
	the files that *gpl get* can bring, a list of the same

*outcome* has *kind*, *exit_code*, *signal* and *message*; what does not belong to the kind is null.

*"exited"*
	*exit_code* is the command's

*"signalled"*
	*signal* ended it

"timed out"
	its time limit ended it

*"cancelled"*
	a second SIGINT, or a signal before it began, ended it

"failed to start"
	*message* says why

*"lost"*
	its guard was killed; *message* says so

Bytes of paths and words that are not UTF-8 are shown as U+FFFD.

# EXAMPLES

A command, and then the files that it made:

```
gpl run -- python3 train.py --lr 0.1
gpl get last
```

A batch with its results, under a time limit:

```
gpl run --out 'out/*.mp4' --time-limit 2h -- bash transcode.sh
```

A stage of a pipeline:

```
zcat access.log.gz | gpl run --stdin -- awk '{ print $1 }' | sort | uniq -c
```

# SEE ALSO

*gpl*(1), *gpl-submit*(1), *gpl-attach*(1), *gpl-status*(1), *gpl-worker*(1), *gpl-get*(1), *gpl-history*(1),
*gpl-job*(5), *gpl.toml*(5), *gpl-architecture*(7), *gitignore*(5)
