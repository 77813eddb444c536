gpl-modify(1)

# NAME

gpl-modify - change jobs that wait or run

# SYNOPSIS

*gpl modify* [_OPTIONS_] _JOB_...

# DESCRIPTION

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* or *all*: all of yours that have not ended. Of an array all tasks change.

# OPTIONS

*--priority* _N_
	Higher ones go first. Nothing that runs is ended for it.

*--time-limit* _DUR_
	Counted from its beginning, also when it runs already: one that is over ends it at once. *none*, or 0s, takes it away.
	*+*_DUR_ adds to the limit of a job that has one.

*--name* _NAME_
	A name for listings.

*--everyone*
	*last* and *all* are of everyone's jobs.

*--quiet*
	Says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: there is no such job, or it has ended; 2: usage; 125: no peer answers.

# EXAMPLES

```
gpl modify 12 --time-limit 8h
```

# SEE ALSO

*gpl-hold*(1), *gpl-cancel*(1), *gpl-run*(1)
