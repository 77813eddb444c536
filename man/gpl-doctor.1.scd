gpl-doctor(1)

# NAME

gpl-doctor - check this machine's setup and suggest fixes

# SYNOPSIS

*gpl doctor* [_OPTIONS_]

# DESCRIPTION

*gpl doctor* checks the configuration, cluster key, state directory, disk, clock and
resource limits. If a peer runs on this machine, it also checks that peer's keeper,
write-ahead log, devices and drivers. It warns if the peer runs a different version than
this command, if the cluster mixes versions, or if a pool cannot start workers. It changes
nothing and does not check
other machines; *gpl peers* lists those.

It also warns if the peer, the keeper, a local run or one of their helper processes
crashed in the last 30 days, and shows the latest report.
To clear the warning, delete _last-crash_ in the state directory.

A running peer copies the report into its log within seconds. The log lacks crashes from a
time when no peer ran. The keeper also writes its report to _keeper.log_ in the state
directory. A full disk can lose a report.

Each finding is one line, with a level, a subject and a description. Lines are sorted by
subject, and each problem includes a suggested fix. The levels are:

*ok*
	The check passed.

*warn*
	The setup works now, but may stop working.

*fail*
	Something does not work.

# OPTIONS

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only warnings and failures.

*-h*, *--help*
	Print a usage summary.

# JSON

The object is {"schema": 1, "fine": true, "rows": [...]}. *fine* is true if no check
failed. Each row has *level* (ok, warn or fail), *subject* and *text*.

# EXIT STATUS

*0*
	No check failed. There may be warnings.

*1*
	A check failed.

*2*
	Usage error.

# ENVIRONMENT

*NO_COLOR*
	Disables the colouring of levels on a terminal.

# EXAMPLES

```
gpl doctor
gpl doctor --quiet && echo no failures
```

# SEE ALSO

*gpl-worker*(1), *gpl-devices*(1), *gpl-status*(1)
