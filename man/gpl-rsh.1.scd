gpl-rsh(1)

# NAME

gpl-rsh - run a command on another node of this job

# SYNOPSIS

*gpl rsh* _NODE_ _COMMAND_...

# DESCRIPTION

The ssh of launchers, within a job of *gpl run --nodes*; it needs no sshd. The words are joined by spaces and given to
_/bin/sh_ within the other node's attempt: with its devices and variables, in the same folder of its copy. Standard input
is empty. Output, signals and the exit code are passed on. What the command leaves running stays until the job ends.

_NODE_ is one of *GPL_NODES*, a node's number, or the name of its peer. For launchers that take one word there is
*gpl-rsh* on the job's PATH, which passes over the options of ssh.

# OPTIONS

*--help*
	Prints a summary.

# EXIT STATUS

The command's; 255: there is no such node, or it is lost; 2: usage.

# SEE ALSO

*gpl-launcher*(5), *gpl-exec*(1)
