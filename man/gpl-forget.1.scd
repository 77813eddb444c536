gpl-forget(1)

# NAME

gpl-forget - free the files that jobs made

# SYNOPSIS

*gpl forget* [_OPTIONS_] _JOB_...

# DESCRIPTION

Removes what jobs that have ended made, and their checkpoints, on all machines that can be reached; one that cannot is
named. The jobs stay in *gpl status*, with their output. _JOB_ is as of *gpl-get*(1); of *all*, those that have not ended
are passed over.

# OPTIONS

*--everything*
	Also their output, and the files that they were given where no other job has them: *gpl logs* and
	*gpl rerun --as-it-was* fail then.

*--everyone*
	*last* and *all* are of everyone's jobs.

*--local*
	Of the runs of this machine that no peer knew, though there is one.

*--quiet*
	Says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: there is no such job, it has not ended, or a machine cannot be reached; 2: usage.

# EXAMPLES

```
gpl get 12 && gpl forget 12
```

# SEE ALSO

*gpl-get*(1), *gpl-data*(1), *gpl-doctor*(1)
