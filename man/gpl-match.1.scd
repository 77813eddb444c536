gpl-match(1)

# NAME

gpl-match - test a Python package version against a specifier

# SYNOPSIS

*gpl match* _SPECIFIER_ *--version* _VERSION_ [*--json*]++
*gpl match* *--stdin*

# DESCRIPTION

*gpl match* prints *true* if _VERSION_ satisfies _SPECIFIER_ under PEP 440, and *false*
otherwise.

_SPECIFIER_ is a comma-separated list of clauses, all of which must hold. The operators
are *~=*, *==*, *!=*, *<=*, *>=*, *<*, *>* and *===*. After *==* and *!=*, a version may
end in *.\**. An empty specifier matches every version. Pre-releases are treated like
other versions, because the test is meant for packages that are already installed.

# OPTIONS

*--version* _V_
	The version to test.

*--json*
	Print {"schema": 1, "specifier": ..., "version": ..., "match": true or false}.

*--stdin*
	Read lines that contain a version, a tab and a specifier. For each line, print *true*,
	*false*, *invalid-specifier* or *invalid-version*. In both fields, \\t, \\n and \\\\
	stand for a tab, a newline and a backslash. Results are flushed before the next read
	blocks. A line that has no tab or is too long (see LIMITS in *gpl*(1)) ends the
	command with exit code 2.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	The version matches. With *--stdin*, all lines were processed.

*1*
	The version does not match.

*2*
	The version, the specifier or the usage is invalid.

# EXAMPLES

```
gpl match '>=2.1,<3' --version 2.4.0+cu121
printf '0.4.30\\t~=0.4.1\\n' | gpl match --stdin
```

# SEE ALSO

*gpl*(1)
