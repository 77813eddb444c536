gpl-attach(1)

# NAME

gpl-attach - take up a job as if gpl run had begun it here

# SYNOPSIS

*gpl attach* [_OPTIONS_] _JOB_

# DESCRIPTION

Prints all output of the job from its start, streams what it writes, waits for it, writes the results that its *--out*
names to the current folder, and exits with its code: what *gpl run* does, of a job that was submitted, or whose
client is gone. Several may attach to one job.

Looking harms nothing: SIGINT (Ctrl-C), SIGTERM, SIGQUIT, SIGHUP and a reader that is gone end *gpl attach*, and the job
goes on; its results stay for *gpl get*. SIGUSR1 and SIGUSR2 go to the job. The standard input of a job with *--stdin*
stays with the *gpl run* that began it. A job with *--tty* gets all keys, Ctrl-C too: Ctrl-\\ leaves it.

_JOB_ is a number, a name (*gpl*(1)), or *last*: your newest one.

# OPTIONS

*--everyone*
	*last* is of everyone's jobs.

*--json*
	Prints one object to standard output when all is over, as *gpl-run*(1) does; the job's standard output goes to
	standard error.

*--quiet*
	Says nothing of gpl's own but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

As of *gpl run*, *gpl*(1). 125 also when there is no such job.

# EXAMPLES

```
gpl attach 12
gpl attach last --json
```

# SEE ALSO

*gpl-run*(1), *gpl-logs*(1), *gpl-wait*(1), *gpl-get*(1)
