gpl-rerun(1)

# NAME

gpl-rerun - submit jobs again

# SYNOPSIS

*gpl rerun* [_OPTIONS_] _JOB_...

# DESCRIPTION

Makes a new job of each: the same command, the same options. Prints the new numbers, a line each. *--after* is not
taken over, nor a checkpoint. The old job stays as it is; it need not have ended.

In the folder where you submitted it, the new job gets the files, the *--data*, its Python environment and its secrets as
they are now: mend the script, and run again what failed. The lines of *--each-line* are those of then. Anywhere else,
for another's job and for a function it gets the files that the old one had. A line says which.

Secrets are gone with a job: one that had some cannot be run again as it was. Only who submitted a job, and the owner of
the peer, can run it again.

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* (your newest one) or *all*: all of yours that the cluster remembers.
_JOB_._TASK_ and _JOB_._FIRST-LAST_ are tasks of an array (*14.17*, *14.100-199*). Those of one array become one new
array, with their numbers and its %_N_; with more than 1,000 gaps between them, several such. They see the whole of it in
*SLURM_ARRAY_TASK_COUNT*, *\_MIN* and *\_MAX*, as they did.

# OPTIONS

*--failed*
	Only those of these jobs that failed, and of arrays only the tasks that did.

*--as-it-was*
	With the files that it had, whatever has become of the folder.

*--stage* _PATH_
	Takes this along too. Like the next two, only for jobs that get the files as they are now.

*--data* _PATH_[=_NAME_]
	These data too. With _JOB_:_DIR_ it goes on from a checkpoint.

*--time-limit* _DUR_
	In place of the one that they had.

*--everyone*
	*last* and *all* mean everyone's jobs, not yours alone.

*--json*
	Prints one object.

*--quiet*
	Says nothing but the new numbers and errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# JSON

{"schema": 1, "jobs": [...]}: for each new job *job*, its number, and *rerun_of*, that of the old one.

# EXIT STATUS

0; 1: there is no such job, or it was refused; 2: usage; 125: no peer answers. Of several jobs the highest.

# EXAMPLES

```
gpl rerun 12
gpl rerun $(gpl status -q --failed --since 1h)
gpl wait $(gpl rerun last)
```

# SEE ALSO

*gpl-submit*(1), *gpl-wait*(1)
