gpl-completion(1)

# NAME

gpl-completion - print a tab-completion script for a shell

# SYNOPSIS

*gpl completion* *bash*|*zsh*|*fish*

# DESCRIPTION

The script completes commands, options and their values, including paths, job files, jobs,
machines, Python environments and frameworks. After *gpl run --* it completes a command
name and then uses that command's own completion. In bash, this last step needs the
bash-completion package.

The script queries *gpl* each time, so it does not need to be regenerated after an
upgrade. Installing *gpl* puts the scripts in the shells' standard locations.

# OPTIONS

*--json*
	Print the script as the string *text*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXAMPLES

Enable completion in the current bash session:

```
. <(gpl completion bash)
```

Enable it permanently. For zsh, add _~/.zfunc_ to *fpath* before calling *compinit*.

```
gpl completion bash > ~/.local/share/bash-completion/completions/gpl
gpl completion fish > ~/.config/fish/completions/gpl.fish
gpl completion zsh > ~/.zfunc/_gpl
```

# SEE ALSO

*gpl*(1)
