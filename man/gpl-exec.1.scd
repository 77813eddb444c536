gpl-exec(1)

# NAME

gpl-exec - run a command inside a job that runs

# SYNOPSIS

*gpl exec* [_OPTIONS_] _JOB_[._TASK_] [*--*] _COMMAND_ [_ARG_...]

# DESCRIPTION

Runs _COMMAND_ where the job runs: in its folder, with its environment and devices, as its user. Output is streamed
byte for byte. The command is part of the job: it ends with it, and what it does to the job's files and processes the
job sees. To have a look at what a job does, to take a trace, to list its devices.

The words after _JOB_ are the command's, exactly; no shell looks at them. Its standard input is empty, but with
*--stdin* or *--tty*.

_JOB_ is a number, a name (*gpl*(1)), or *last*: your newest one.

SIGINT, SIGTERM, SIGQUIT, SIGUSR1 and SIGUSR2 go to the command, not to the job. A second SIGINT, SIGHUP, any other
end of *gpl exec*, and a restart of the peer end the command; the job goes on.

# OPTIONS

Options stand before _JOB_.

*--stdin*
	Also *-i*. Passes standard input on to the command. The job's own input is not touched.

*--tty*
	Also *-t*. Gives the command a terminal, as *gpl run -t* does for a job. Ctrl-C is a key then, and Ctrl-\\ ends the command.
	When the job ends it gets SIGHUP.

*--everyone*
	*last* is the newest job of anyone.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

The command's own; 128+N when signal N ended it; 125: gpl itself failed, as when there is no such job, or it does not
run; 126: not executable; 127: not found; 130: a second SIGINT; 141: the reader of the output is gone; 2: usage.

# EXAMPLES

```
gpl exec 12 nvidia-smi
gpl exec -t 12 bash
gpl exec last -- sh -c 'tail -n 3 *.log'
```

# SEE ALSO

*gpl-attach*(1), *gpl-status*(1)
