gpl-python(1)

# NAME

gpl-python - give Python the package gpulayer

# SYNOPSIS

*gpl python* *--install*|*--path*

# DESCRIPTION

The binary carries *gpulayer*(3). Only who calls needs it installed: a worker has its own.

# OPTIONS

*--install*
	Writes it into the active environment, or else to where python3 has this user's packages. Do it again after an
	upgrade of *gpl*.

*--path*
	Prints a folder that has it, for *PYTHONPATH*.

*--serve*
	For the package: makes the calls that come on standard input (*gpl-protocol*(7), FUNCTIONS).

*--local*
	With *--serve*: on this machine, whatever cluster there is.

*--peers* _HOST_[:_PORT_],...
	With *--serve*: asks these peers.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: it could not be written; 2: usage.

# SEE ALSO

*gpulayer*(3), *gpl-call*(1)
