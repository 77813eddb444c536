gpl-hold(1)

# NAME

gpl-hold - keep jobs from being started

# SYNOPSIS

*gpl hold* [_OPTIONS_] _JOB_...++
*gpl release* [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl hold* keeps jobs that wait from being started, until *gpl release*. What runs of them goes on. A job keeps its
place by age meanwhile.

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* (your newest one) or *all*: those of yours that have not ended. All of
them are tried, whatever becomes of the others.

# OPTIONS

*--everyone*
	*last* and *all* mean everyone's jobs, not yours alone.

*--quiet*
	Says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0: it is so, or was before; 1: there is no such job, or it is another one's, or it has ended; 2: usage; 125: no peer
answers. Of several jobs the highest.

# EXAMPLES

```
gpl hold 12
gpl release all
```

# SEE ALSO

*gpl-status*(1), *gpl-explain*(1), *gpl-cancel*(1)
