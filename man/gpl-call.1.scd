gpl-call(1)

# NAME

gpl-call - call a Python function where it fits, and print its result

# SYNOPSIS

*gpl call* [_OPTIONS_] _FILE.py_:_FUNC_|_MODULE_:_FUNC_ [_ARG_ | _NAME_=_ARG_]...

# DESCRIPTION

The call is a job like that of *gpl run*: in a private copy of the current folder, with the caller's Python. What
_FILE.py_ does only as the main program is not done. Options stand before the function.

An _ARG_ is JSON; what is not JSON is a string. The result is one line of JSON, arrays of numpy and torch as lists. What
the function prints goes to stderr, as does the traceback of an exception, with the paths that its files have here.

On a worker the interpreter stays for the next call: see *gpulayer*(3), INTERPRETERS.

# OPTIONS

Those of *gpl-run*(1) for the job, its files and what it needs, without *--stdin*; *--local*, *--peers*, *--quiet*; and:

*--result* _FILE_
	Writes the result there: in numpy's format to _.npy_, as JSON to _.json_, as a pickle to _.pkl_ and _.pickle_; to any
	other name bytes as they are, and all else as a pickle.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: the function raised, or its result is no JSON; otherwise as in *gpl*(1).

# EXAMPLES

```
gpl call --integration pytorch --gpu cuda train.py:fit lr=0.1
gpl call --result a.npy numpy:eye 3
```

# SEE ALSO

*gpl-map*(1), *gpl-run*(1), *gpulayer*(3)
