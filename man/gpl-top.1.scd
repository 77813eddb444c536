gpl-top(1)

# NAME

gpl-top - show the cluster, live

# SYNOPSIS

*gpl top* [_OPTIONS_]

# DESCRIPTION

What *gpl-status*(1) shows, anew every second, with the devices that jobs hold, how many jobs came and ended in the
last minute, and of each array its tasks a second and the time left. *q* or Ctrl-C leaves. Where standard output is no
terminal it is printed once.

How busy a device is, it does not know: *gpl exec* _JOB_ *nvidia-smi* does.

# OPTIONS

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 2: usage; 125: no peer answers.

# EXAMPLES

```
gpl top
```

# SEE ALSO

*gpl-status*(1), *gpl-peers*(1)
