gpl-rsh(1)

# NAME

gpl-rsh - run a command on another node of a multi-node job

# SYNOPSIS

*gpl rsh* _NODE_ _COMMAND_...

# DESCRIPTION

*gpl rsh* replaces ssh for launchers inside a job started with *--nodes*. It needs no
sshd. _NODE_ is a node number, a peer name, or an address from *GPL_NODES*.

The arguments are joined with spaces and run by _/bin/sh_ as part of the job on that node.
The command has that node's devices and variables, and runs in the corresponding directory
of its copy. Standard input is empty. Output, signals and the exit code are forwarded.
Background processes keep running until the job ends.

For launchers that need a single program name, *gpl-rsh* is on the job's PATH. It ignores
ssh options.

# OPTIONS

*--json*
	Print an object with the command's *exit_status* at the end. Its standard output goes to
	standard error.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

The command's own exit code, or one of the following.

*2*
	Usage error.

*255*
	The node does not exist or was lost.

# SEE ALSO

*gpl-launcher*(5), *gpl-exec*(1)
