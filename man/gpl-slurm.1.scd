gpl-slurm(1)

# NAME

gpl-slurm - run Slurm's commands on a gpl cluster

# SYNOPSIS

*gpl slurm* [_OPTIONS_] *install*|*uninstall* _DIR_

*sbatch* [_OPTIONS_] [_SCRIPT_ [_ARG_...]]

*srun* [_OPTIONS_] _COMMAND_ [_ARG_...]

# DESCRIPTION

*gpl slurm install* links *sbatch*, *srun*, *squeue*, *sacct*, *scancel*, *sinfo* and
*scontrol* in _DIR_ to gpl. With _DIR_ on the *PATH*, tools that were written for Slurm use
your gpl cluster. All of its peers must run gpl 0.3.0 or later.

The command creates _DIR_ if necessary, and can be repeated. It changes nothing if another
program in _DIR_ has one of those names. It reports if _DIR_ is not on the *PATH*, or hides
a real Slurm. The links name the path by which gpl was started, so they survive an upgrade
that keeps this path. *gpl slurm uninstall* removes them.

A pool skips the links, and uses a real Slurm later on its *PATH*.

The commands use the cluster of *GPL_PEERS*, or else your default cluster. They ignore
project files. Their *--version* prints the version of Slurm that they follow.

# OPTIONS

*--quiet*
	Print only errors.

*-h*, *--help*
	Print the help.

# JOBS

A job from *sbatch* or *srun* runs in the current directory, or in that of *--chdir*, which
must exist on the submitting machine. It runs only on machines that share this directory.
Only the script is uploaded, and nothing is downloaded.

The job gets all of the caller's variables, including *PATH* and exported shell functions.
The exceptions are *TMPDIR*, *HOSTNAME*, variables that select GPUs, those that an enclosing
job has set, and names that start with *SLURM\_* or *GPL\_*, other than *GPL_PEERS*. To pass
one of those, name it in *--export*. A job that a system worker isolates keeps the *HOME* and
the XDG directories of its account.

The variables are limited to 1 MiB. They are stored like a *--secret* of *gpl-run*(1):
encrypted on two peers, until the job ends. *gpl rerun* therefore refuses these jobs. A job
fails to start if neither peer is reachable for a minute after it is assigned.

# SBATCH

*sbatch* reads _SCRIPT_, or else standard input. The script must start with *#!* and have LF
line ends. Every directive of *gpl-sbatch*(7) is also an option. Options override variables
such as *SBATCH_TIMELIMIT*, which override directives. The highest array index is 999,999.

[[ *Option*
:< *Effect*
|  *--wrap*=_COMMAND_
:  Run _COMMAND_ with /bin/sh, instead of a script.
|  *--export*=_LIST_
:  Pass *ALL* variables (the default), *NONE*, or each _NAME_ and _NAME_=_VALUE_.
|  *-H*, *--hold*
:  Do not start before *scontrol release*.
|  *--parsable*
:  Print only the job ID.
|  *-Q*, *--quiet*
:  Print only errors.
|  *-W*, *--wait*
:  Return the highest exit code of the job's tasks. A killed or cancelled task counts as 1.
|  *--test-only*
:  Check the options and resources, but not the directory. The printed job ID is 0.

Warnings go to stderr. They are omitted if stderr and stdout are the same pipe, because a
tool would read them as the job ID. A job that no machine is large enough for is refused.

# SRUN

Inside a batch script, *srun* starts a step: see *gpl-sbatch*(7). Elsewhere it submits a job
with one step, passes standard input to it, and streams its output. It takes the resource
options of *sbatch* and the options of a step, and reads variables such as *SLURM_NTASKS*.
*--pty* runs one task in a terminal.

Ctrl-C, SIGTERM or closing the terminal cancels the job. Ctrl-\\ detaches from it.

A job on several nodes has neither standard input nor a terminal. *srun* then refuses
*--pty* and piped data.

# SEE ALSO

*gpl-sbatch*(7), *gpl-run*(1), *gpl-pool*(1)
