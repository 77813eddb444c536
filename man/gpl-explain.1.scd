gpl-explain(1)

# NAME

gpl-explain - say why a job waits

# SYNOPSIS

*gpl explain* [_OPTIONS_] _JOB_...

# DESCRIPTION

The first line is the verdict:

*fits*
	it could start now

*waiting*
	for what others have, with who that is, for how long, and how many jobs are in front

*never*
	no known peer could run it, not even an empty one

*held*
	until *gpl release*

*blocked*
	by jobs that *--after* names

Then a line for each peer with every reason against it: what was asked, what there is, who has it. At last what comes
nearest. Of a job that runs or has ended, the line says so. The reasons come from the very rules that place jobs.

_JOB_ is a number, a name (*gpl*(1)), or *last*: your newest one. *gpl run --explain* says the same of a job that is not submitted.

# OPTIONS

*--everyone*
	*last* is the newest job of anyone.

*--json*
	Prints one object: that of *gpl run --explain --json*, *gpl-run*(1). Its *verdict* may also be *held* or *blocked*.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0: here is why; 1: there is no such job; 2: usage; 125: no peer answers.

# EXAMPLES

```
gpl explain 12
gpl explain last --json | jq -r .verdict
```

# SEE ALSO

*gpl-run*(1), *gpl-status*(1), *gpl-hold*(1)
