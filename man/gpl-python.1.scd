gpl-python(1)

# NAME

gpl-python - install the gpulayer Python package

# SYNOPSIS

*gpl python* *--install*|*--path*

# DESCRIPTION

The *gpl* binary contains the Python package *gpulayer*(3). Install it on the machine that
makes the calls. Workers use their own copy. The package needs Python 3.8 or newer.

# OPTIONS

*--install*
	Install the package into the active Python environment, or else into your user
	site-packages directory for python3. Repeat this after upgrading *gpl*. Until then,
	the package's remote calls raise an error that says so.

*--path*
	Print a directory that contains the package, for use in *PYTHONPATH*.

*--serve*
	Run the calls received on standard input. The package uses this internally; see
	FUNCTIONS in *gpl-protocol*(7).

*--local*
	With *--serve*, use the private queue.

*--detach*
	With *--serve*, submit calls that outlive this process.

*--no-default* _KEY_
	With *--serve*, as in *gpl-run*(1).

*--result* _JOB_
	Print the serialized result of a call. The package uses this internally.

*--locate* _JOB_
	Report whether a call's large result can be downloaded. The package uses this internally.

*--await* _JOB_
	Wait for a call that the current job has spawned. The package uses this internally.

*--peers* _HOST_[:_PORT_],...
	With *--serve*, *--result*, *--locate* or *--await*, connect through these peers.

*--json*
	Print the package's directory as the string *path*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The package could not be written.

*2*
	Usage error.

# SEE ALSO

*gpulayer*(3), *gpl-call*(1)
