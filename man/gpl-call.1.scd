gpl-call(1)

# NAME

gpl-call - call a Python function and print its result

# SYNOPSIS

*gpl call* [_OPTIONS_] _FILE.py_:_FUNC_|_MODULE_:_FUNC_ [_ARG_ | _NAME_=_ARG_]...

# DESCRIPTION

*gpl call* runs a Python function as a job. Like *gpl run*, it uses a private copy of the
current directory and your Python environment. _FILE.py_ is imported as a module, so its
main-program block does not run. Options must come before the function.

Each _ARG_ is JSON, or Python's *True*, *False* or *None*. Other text is passed as a string,
unless it starts with {, [ or ". Such broken JSON is refused. A JSON string passes any text,
as in *'"None"'*.

The result is printed as one line of JSON, with numpy arrays and torch tensors as lists.
Anything the function prints goes to standard error. So does the traceback of an
exception, which shows your local paths.

A worker reuses the interpreter for later calls. See INTERPRETERS in *gpulayer*(3).

# OPTIONS

The job, file and resource options of *gpl-run*(1) apply, except *--stdin*, *--tty*,
*--forward* and *--image*. So do *--local*, *--peers*, *--dry-run* and *--quiet*. For
*--checkpoint*, see CHECKPOINTS in *gpulayer*(3). In addition:

*--result* _FILE_
	Write the result to _FILE_ instead of printing it. The suffix selects the format:
	numpy for _.npy_, JSON for _.json_, and pickle for _.pkl_ and _.pickle_. With any
	other suffix, bytes are written unchanged and other values are pickled.

*--json*
	Print an object with the value as *result*, unless *--result* is given. An exception is an
	*error* whose message is the traceback.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	The function returned a result.

*1*
	The function raised an exception, or its result cannot be represented as JSON.
	NaN and Infinity are printed only if a JSON array or object in the arguments has them.

For other codes, see *gpl*(1).

# EXAMPLES

```
gpl call --integration pytorch --gpu cuda train.py:fit lr=0.1
gpl call --result a.npy numpy:eye 3
```

# SEE ALSO

*gpl-map*(1), *gpl-run*(1), *gpulayer*(3)
