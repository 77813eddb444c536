gpl-attach(1)

# NAME

gpl-attach - reconnect to a job and wait for it

# SYNOPSIS

*gpl attach* [_OPTIONS_] _JOB_

# DESCRIPTION

*gpl attach* prints a job's output from the start and streams new output until the job
ends. It then downloads the job's results, and exits with the job's exit code. Use it for a
submitted job, or for one whose *gpl run* has exited. Several clients can attach to one job.

In the directory from which you submitted the job, it downloads what *gpl run* would: every change,
or those that *--out* names. Elsewhere, and for another user's job, it downloads only the files that
*--out* names, and deletes nothing. See OUTPUT FILES in *gpl-run*(1).

SIGINT (Ctrl-C), SIGTERM, SIGQUIT, SIGHUP and a closed output pipe end *gpl attach* but
leave the job running. Its output files remain available to *gpl get*. SIGUSR1 and SIGUSR2
are forwarded to the job.

The standard input of a job stays connected to the *gpl run* that started
it. A job with *--tty* receives all keys, including Ctrl-C; use Ctrl-\\ to detach.

For a Python function, standard output shows each call's traceback, up to 64 KiB, or a line
that starts with "returned". That line has a summary of a spawned call's value, the JSON of
*gpl call*, or else a size. Nothing is unpickled. *gpl logs --stdout* prints the raw results.

_JOB_ is a job number, a job name or *last*. See JOBS in *gpl*(1).

# OPTIONS

*--follow-links*
	Download through any symbolic link; see OUTPUT FILES in *gpl-run*(1). Without it, the
	patterns of another user's job allow no link.

*--everyone*
	Make *last* include other users' jobs.

*--json*
	Print the JSON object of *gpl-run*(1) at the end. The job's standard output goes to
	standard error.

*--quiet*
	Suppress gpl's own messages, except errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

The same as for *gpl run*; see *gpl*(1). The exit code is also 125 if the job does not
exist.

# EXAMPLES

```
gpl attach 12
gpl attach last --json
```

# SEE ALSO

*gpl-run*(1), *gpl-logs*(1), *gpl-wait*(1), *gpl-get*(1)
