gpl-data(1)

# NAME

gpl-data - list what peers keep for the next run; remove and pin it

# SYNOPSIS

*gpl data* [_OPTIONS_] [*ls*]++
*gpl data* [_OPTIONS_] *rm*|*pin*|*unpin* _NAME_...

# DESCRIPTION

What a job takes along stays on the machines that it came to: the next time only what has changed travels, and jobs go
first to where their files are. Listed are, of each path, the latest version on each peer, and those that are pinned:

data
	what *--data* has named

python
	an environment that has travelled

arguments
	large ones of a function

folder
	the folder of a job that took along 1 MiB or more; its size is without the data in it

A peer keeps what its jobs had for as long as the cluster knows them (a week). Of the rest it drops what was not used
for 30 days, and the oldest while it has over 10 GiB. When its disk is full it drops all that is neither pinned, nor of
a job that has not ended, nor of one that was submitted to it and took no Python environment along.

*rm*
	Frees the space on every peer, pinned or not, earlier versions too. Refused while a job that has it has not ended.
	*gpl rerun* of those that had it finds no files afterwards.

*pin*, *unpin*
	It stays on the peers that have it now, however long nobody uses it; or no longer.

_NAME_ is a path, the last part of one, or an id of the list. Names with one id are one thing, and a pinned folder
keeps the data in it. It takes the cluster's key, not a client's.

# OPTIONS

*--json*
	Of *ls*: one object, *schema* and *data*; of each *id*, *kind*, *name*, *size_bytes*, *used_ms* (to ten minutes),
	*pinned* and *peers*.

*--quiet*
	Prints just the ids, and says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *GPL_PEERS* does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: no peer has that name, or it was not done on all; 2: usage; 125: no peer answers.

# EXAMPLES

```
gpl run --data ~/sets/imagenet -- python train.py
gpl data pin imagenet
```

# SEE ALSO

*gpl-run*(1), *gpl-architecture*(7)
