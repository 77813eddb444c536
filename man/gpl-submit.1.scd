gpl-submit(1)

# NAME

gpl-submit - queue a command with the files of this folder

# SYNOPSIS

*gpl submit* [_OPTIONS_] *--* _COMMAND_ [_ARG_...]++
*gpl submit* [_OPTIONS_] _JOB.toml_

# DESCRIPTION

The job of *gpl run*, and nobody waits for it: its number is printed once the job and its files are safe with the
peer, which survives its crash and a power loss. From then on it is the cluster's: the peer starts it when its turn
has come and there is room, and closing the terminal does not matter.

The files are those of the moment: editing them while the job waits changes nothing for it. What it writes is kept for
*gpl logs*. What its *--out* names, and all else that it makes, is kept for *gpl get* for a week at least.

It needs a peer, *gpl-worker*(1). Jobs are started by priority, then by age; a smaller one goes ahead where it keeps
none in front of it waiting. A job that no known machine could run, even an empty one, is refused with every reason,
unless *--allow-pending*.

# OPTIONS

As of *gpl-run*(1), where each is described:

*--name* _NAME_
	A name for listings.

*--env* _K_[=_V_]
	Sets a variable.

*--secret* _K_
	Sets a variable that is in no listing.

*--time-limit* _DUR_
	Ends it after so long.

*--retries* _N_
	Starts it again when it fails.

*--retry-on* _CODES_
	Only after these exit codes.

*--on-loss* _WAY_
	What to do when its machine is out of reach.

*--priority* _N_
	Higher ones go first.

*--after* _JOB_[:_HOW_]
	Not before that one has ended.

*--allow-pending*
	Queues it although no machine could run it yet.

*--array* _TASKS_[%_N_]
	Runs it once for each number (*0-999*, *1,5,9*, *0-99:10*), up to _N_ at once.

*--each-line* _FILE_
	Runs it once for each line.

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
	Cancels the rest once _N_ tasks have failed.

*--out* _PATTERN_
	The results that *gpl attach* brings, and that are kept for *gpl get*.

*--stage* _PATH_
	Takes a path along.

*--data* _PATH_[=_NAME_]
	Takes data along, or another job's result.

*--checkpoint* _DIR_
	A folder of the job that outlives its try and its machine. Needs a peer. See *gpl-run*(1).

*--checkpoint-every* _DUR_
	How often it is saved while the job runs; 5m.

*--no-git*
	Tells the job nothing of this folder's repository.

*--no-stage*
	Runs in this folder itself.

*--gpus* _N_
	GPUs of one kind.

*--gpu* _KIND_
	The kind.

*--gpu-memory* _SIZE_
	Memory of each.

*--gpu-share*
	Only that memory of a GPU.

*--gpu-model* _GLOB_
	Its name.

*--compute-capability* _V_
	At least, of NVIDIA's.

*--cpus* _N_
	Processors.

*--memory* _SIZE_
	Of the machine.

*--framework* _SPEC_
	A framework, and with it the Python environment.

*--integration* _NAME_
	A framework, built for the job's GPU.

*--environment* _NAME_
	The Python environment.

*--on* _PEER_
	That machine.

*--label* _K=V_
	A machine with that label.

*--peers* _HOST_[:_PORT_],...
	Asks these peers.

*--json*
	Prints {"schema": 1, "job": 12}.

*--quiet*
	Says nothing of gpl's own but errors.

*--help*
	Prints a summary.

# EXIT STATUS

0: it is queued; 125: it was refused, or no peer answers; 2: usage.

# EXAMPLES

```
gpl submit --gpus 1 -- python train.py
gpl submit --after 12 --retries 2 -- ./evaluate.sh
job=$(gpl submit -- make) && gpl wait "$job"
```

# SEE ALSO

*gpl-run*(1), *gpl-status*(1), *gpl-explain*(1), *gpl-logs*(1), *gpl-wait*(1), *gpl-attach*(1), *gpl-get*(1),
*gpl-cancel*(1), *gpl-job*(5)
