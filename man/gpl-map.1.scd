gpl-map(1)

# NAME

gpl-map - call a Python function for each line

# SYNOPSIS

*gpl map* [_OPTIONS_] _FILE.py_:_FUNC_|_MODULE_:_FUNC_

# DESCRIPTION

As *gpl-call*(1), with each line of standard input as the one argument of a call. The input is read to its end first;
results are printed in its order, a line each. A call that fails gives *null*, and is told on stderr with the number of
its line; the others go on, also when it has taken its interpreter with it. Ctrl-C cancels the rest.

The calls are one array of up to 128 tasks, each of which gets what the options ask for. With *--time-limit* or
*--retries* each call is a task. Without a cluster they run one after the other, and results come at the end.

# OPTIONS

Those of *gpl-run*(1) for the job, its files and what it needs, without *--stdin*; *--local*, *--peers*, *--quiet*; and:

*--unordered*
	Prints each result when it is there, and nothing for a call that fails.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: a call failed; otherwise as in *gpl*(1).

# EXAMPLES

```
gpl map --gpus 1 score.py:score < inputs.jsonl > results.jsonl
```

# SEE ALSO

*gpl-call*(1), *gpl-run*(1), *gpulayer*(3)
