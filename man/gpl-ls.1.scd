gpl-ls(1)

# NAME

gpl-ls - list a job's output files

# SYNOPSIS

*gpl ls* [_OPTIONS_] _JOB_ [_PATH_...]

# DESCRIPTION

*gpl ls* lists the files that a job has created or changed, with their sizes and
modification times. It downloads nothing. For a running job, it lists the files written so
far. For an array or a multi-node job, each row starts with its task or node.
A file that cannot be downloaded is
listed with the reason.

_JOB_ selects one job or some of its tasks, as in *gpl-get*(1). _PATH_ is a
file, a directory or a glob, relative to the job's directory. Only the job's owner and
administrators can list its files.

Files above the submitted directory have paths such as _../results/model.pt_. See PARENT
DIRECTORIES in *gpl-get*(1).

# OPTIONS

*--source*
	List the files that the job was submitted with. See SOURCE in *gpl-get*(1).

*--everyone*
	Make *last* include other users' jobs.

*--local*
	Use the private queue of this machine, not a cluster.

*--json*
	Print one JSON object, described under JSON.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object has *schema* (1), *job*, *ended*, *complete* and *files*. *complete* is false if
some files could not be listed. Each file has these keys:

*task*, *path*
	The task's number, and the path in its directory.

*node*
	In an array with *--nodes*, the node that wrote the file. It is absent for node 0.

*local_path*
	Where *gpl get* puts the file. It differs from *path* for a grid, and for source files
	above the submitted directory.

*bytes*
	The size, or null for a symbolic link.

*modified_ms*
	The modification time, in milliseconds since 1970.

*unavailable*
	Why the file cannot be downloaded, or null.

# EXIT STATUS

*0*
	The list is complete. It may be empty.

*1*
	No file matches _PATH_, the job cannot be read, or the list is incomplete.

*2*
	Usage error.

# EXAMPLES

```
gpl ls last
gpl ls 14.17 ckpt
```

# SEE ALSO

*gpl-get*(1), *gpl-status*(1)
