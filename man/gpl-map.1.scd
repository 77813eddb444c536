gpl-map(1)

# NAME

gpl-map - call a Python function for each line of standard input

# SYNOPSIS

*gpl map* [_OPTIONS_] _FILE.py_:_FUNC_|_MODULE_:_FUNC_

# DESCRIPTION

*gpl map* works like *gpl-call*(1), but makes one call for each line of standard input,
with the line as the only argument. It reads all input first; see LIMITS in *gpl*(1).
Results are printed one per line, in input order.

Blank lines are skipped with a warning, and have no result. JSON objects and arrays may
contain NaN and Infinity. A result may contain them only if its input does.

A line is read like an argument of *gpl-call*(1). Broken JSON in any line makes the command
exit with 2 before the first call. So does a comment or a Markdown fence among JSON objects.
To pass every line as text, pipe the input through *jq -R .*. See also TEXT FILES in *gpl*(1).

A failed call prints *null* and is reported on standard error with its line number. The
other calls continue, even if the failure crashed the interpreter. Ctrl-C cancels the
remaining calls.

The calls are divided among the tasks of one array, at most 128. Resource options apply to
each task. With *--time-limit* or *--retries*, each call is its own task.

# OPTIONS

The job, file and resource options of *gpl-run*(1) apply, except *--stdin*, *--tty*,
*--forward* and *--image*. So do *--local*, *--peers*, *--dry-run* and *--quiet*. For
*--checkpoint*, see CHECKPOINTS in *gpulayer*(3). In addition:

*--unordered*
	Print results as they complete, and print no result for a failed call.

*--strict*
	Has no effect.

*--json*
	Print one object with the list *results*. It also has *error* if a call has failed.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	All calls succeeded.

*1*
	At least one call failed.

For other codes, see *gpl*(1).

# EXAMPLES

```
gpl map --gpus 1 score.py:score < inputs.jsonl > results.jsonl
```

# SEE ALSO

*gpl-call*(1), *gpl-run*(1), *gpulayer*(3)
