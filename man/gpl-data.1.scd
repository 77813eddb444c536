gpl-data(1)

# NAME

gpl-data - show disk usage, and pin or remove cached job inputs

# SYNOPSIS

*gpl data* [_OPTIONS_] [*ls*|*prune*]++
*gpl data* [_OPTIONS_] *rm*|*pin*|*unpin* _NAME_...++
*gpl data* [_OPTIONS_] *rm-home* [_PERSON_]

# DESCRIPTION

Peers cache the files that jobs upload. Later jobs transfer only what changed, and prefer
machines that already have their files.

A peer keeps a job's inputs while the cluster has a record of the job; see *gpl-history*(1). The
data sets and environments that *gpl data* lists stay after that, until the disk needs their
room. The peer evicts other data after 30 days without use, and evicts the oldest while it holds more
than 10 GiB.

Files below 16 MiB and compressed files take twice their size while they are in use, because they
are also unpacked. The unpacked copy is deleted a day after the start of its last job, or when that job ends
if that is later.

When its disk is nearly full, it deletes its caches, and then the unpinned inputs of ended
jobs, oldest first. It keeps an input that no other reachable peer holds, unless
*gpl.toml*(5) has *evict_inputs = true*, or it is a Python environment, or the machine has the
role worker. If that frees too little, the peer refuses uploads and jobs. A client that connects
over TCP then tries up to three other peers. On the full machine itself, the refusal names one for *--peers*.

_NAME_ is a path, its last component, or an ID from the list. Names with the same ID refer
to the same content. Only administrators can use this command, except that users can
empty their own homes.

# COMMANDS

*ls*
	List the latest version of each path on each peer, and all pinned versions. This is
	the default. A second table divides each state directory into INPUTS (all versions and
	checkpoints, stored and unpacked), JOBS (private copies, output and output files), COPIES
	(of other machines' results), CACHES (see *JOB CACHES*) and OTHER. On system workers,
	HOMES counts the homes of generated accounts, and another table lists them by person.
	Measuring stops after 30 seconds.

*prune*
	Delete from every peer all inputs that are not pinned and that no unfinished job needs.
	Checkpoints stay. Ended jobs can then be rerun only with your current files.
	Also empty the job caches that are not in use.

*rm*
	Delete the data from every peer, including pinned and earlier versions. This fails
	while a job that uses the data has not ended. Afterwards, earlier jobs cannot be rerun
	with those files.

*pin*
	Keep the data on the peers that have it now, even if it is unused. Pinning a working
	directory also keeps the data inside it.

*unpin*
	Allow the data to be evicted again.

*rm-home*
	Delete everything in the home that each system worker has generated for the jobs of
	_PERSON_, or for yours. This also works on a full disk. A home is skipped, with an error,
	while a job of its account is assigned to that machine. The homes of existing accounts are
	never touched. Only an administrator can name a _PERSON_.

# KINDS

*data*
	A path given to *--data*.

*python*
	An uploaded Python environment.

*tools*
	A conda or pixi environment without Python.

*arguments*
	Large arguments of a Python function.

*folder*
	The working directory of a job that staged 1 MiB or more. Its size excludes the
	*--data* inside it.

# JOB CACHES

Each owner has one directory on each machine, which jobs find in *GPL_CACHE_DIR*. It holds
compiled kernels and built environments, and is never copied to another machine. Only a
worker that isolates jobs keeps them from opening another owner's directory.

Each entry of the directory, and each environment, is evicted as a whole, the least recently
used first. That happens when the disk is nearly full. Once an hour, it also happens to
entries that were unused for 30 days, while all caches exceed *max_cache_size* of
*gpl.toml*(5), and while the free space is below both a tenth of the disk and 10 GiB. On a
file system without access times, only writing counts as use.

Nothing of an owner is evicted while that owner has a job or a warm Python interpreter on the
machine, except environments that none of them uses. The caches can therefore exceed their limit.

# OPTIONS

*--on* _PEER_
	With *rm-home*, only on this machine.

*--json*
	With *ls*, print one object with *schema*, *data* and *disks*. Each element of *data* has *id*,
	*kind*, *name*, *size_bytes*, *used_ms* (the time of last use, accurate to ten
	minutes), *pinned* and *peers*. Each element of *disks* has *peer*, *inputs_bytes*,
	*jobs_bytes*, *copies_bytes*, *caches_bytes*, *homes_bytes*, *other_bytes*, *free_bytes*,
	*complete* and *homes*, a list of objects with *user* and *bytes*.

*--quiet*
	Print only IDs and errors.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	No peer has that data or home, or the change failed on some peers.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl run --data ~/sets/imagenet -- python train.py
gpl data pin imagenet
```

# SEE ALSO

*gpl-run*(1), *gpl-forget*(1)
