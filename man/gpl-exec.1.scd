gpl-exec(1)

# NAME

gpl-exec - run a command inside a running job

# SYNOPSIS

*gpl exec* [_OPTIONS_] _JOB_[._TASK_] [*--*] _COMMAND_ [_ARG_...]

# DESCRIPTION

*gpl exec* runs _COMMAND_ on the job's machine, with the job's directory, environment,
devices and user. Use it to inspect or trace a running job. The command becomes part of
the job: it can affect the job's files and processes, and it is terminated when the job
ends. Without _TASK_, it runs in the job's first task.

The arguments after _JOB_ are passed unchanged, without a shell. Output is streamed byte
for byte. Standard input is empty unless you pass *--stdin* or *--tty*.

SIGINT, SIGTERM, SIGQUIT, SIGUSR1 and SIGUSR2 are forwarded to the command, not to the
job. A second SIGINT, SIGHUP, any other exit of *gpl exec*, or a restart of the peer
terminates the command. The job keeps running.

_JOB_ is a job number, a job name or *last*. See JOBS in *gpl*(1).

# OPTIONS

Options must come before _JOB_.

*--stdin*
	Also *-i*. Forward standard input to the command. The job's own input is not affected.

*--tty*
	Also *-t*. Allocate a terminal for the command. Ctrl-C is then sent as a key, and
	Ctrl-\\ terminates the command. The command receives SIGHUP when the job ends.

*--everyone*
	Make *last* include other users' jobs.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print an object with the command's *exit_status* at the end. Its standard output goes to
	standard error.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

The command's own exit code, or one of the following.

*2*
	Usage error.

*125*
	*gpl* failed, for example because the job does not exist or is not running.

*126*
	The command could not be executed.

*127*
	The command was not found.

*128+N*
	Signal N killed the command.

*130*
	A second SIGINT terminated the command.

*141*
	The output pipe was closed.

# EXAMPLES

```
gpl exec 12 nvidia-smi
gpl exec -t 12 bash
gpl exec last -- sh -c 'tail -n 3 *.log'
```

# SEE ALSO

*gpl-attach*(1), *gpl-status*(1)
