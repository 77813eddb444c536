gpl-dev(1)

# NAME

gpl-dev - start a session for ssh and editors

# SYNOPSIS

*gpl dev* [_OPTIONS_]

# DESCRIPTION

A session is a job that runs its own *sshd*(8). *gpl dev* submits one, or finds your
session of that name. It waits until a login works, and prints the ssh command. If the
login fails, it quotes sshd's messages and cancels a session that it has just submitted.

The session holds its resources until *gpl-cancel*(1), *--time-limit* or
*--gpu-idle-limit* ends it. A lost link or a restart of the worker closes ssh connections,
but not the programs that have detached from them. A session ends with its machine.

The worker needs OpenSSH's sshd, ssh-keygen and sftp-server, and an account with a working
shell. The system's ssh service need not run. This machine needs ssh and ssh-keygen.

Under root, as in many containers, sshd needs an account that is not locked and the
capability SYS_CHROOT. Terminals may also need AUDIT_WRITE. gpl warns if only they fail.

# OPTIONS

*--name* _NAME_
	The job's name. The ssh host is _NAME_.gpl. It has up to 63 lower-case letters,
	digits, dashes, dots and underscores. The default is dev, or dev-_JOB_ with *--from*.

*--sync*
	Keep running, and copy local edits and commits into the session. See *SYNCING*.

*--from* _JOB_[._N_]
	Start with the files, data, variables, environment, resources and checkpoint of a job.
	The directory is as the job left it, including the output files that are still stored.
	For an array, the default is its first failed task. A multi-node job gives one node.
	Secrets, services and a function's arguments are not restored, and
	project defaults do not apply. Any GPU option replaces all of the job's, except for
	the count. *--cpus*, *--memory*, *--on*, *--exclude*, *--env*, *--env-file*,
	*--secret*, *--time-limit*, *--gpu-idle-limit*, *--priority* and *--allow-pending* work
	too. Other job options are refused.

*--dry-run*
	Show the files and the project defaults that a new session would get, and exit.

*--edit-ssh-config*
	Add the Include line to ~/.ssh/config without asking. Otherwise gpl asks on a
	terminal, until you respond with yes or no.

*--json*
	Print an object with the keys job, host, ssh_config and directory.

*--quiet*
	Print only the ssh command, warnings and errors.

*--peers* _HOST_[:_PORT_],...
	See *gpl*(1). Later logins use the same peers.

*--help*
	Print the options.

A new session also takes the options of *gpl-run*(1) for resources, variables, limits and
files, which *gpl dev --help* lists. With *--image*, logins and *gpl exec* share one
container. The image needs _/bin/sh_ and *cat*, but no sshd. sftp needs the user in the image's
_/etc/passwd_, which Docker does not arrange. Otherwise *gpl* warns, and sftp uses the worker's files,
which include the job's directory. Under podman and Docker, a forwarded ssh agent may be unreachable.

# LOGINS

A login starts in the job's directory, with the job's variables. bash, zsh and fish read
their interactive start-up files, after which gpl restores the job's PATH and GPUs. Files
such as ~/.profile are not read, even by _$SHELL -l_. tmux gets a server of its own.

Python is a virtual environment on top of the job's. pip installs there, and the layer is
deleted with the session. It lies in the job's TMPDIR. *gpl-exec*(1) does not see it, nor
do the separate environments that _uv sync_ and _pixi run_ build.

sshd listens on the worker's loopback address, and accepts only the keys that its owner's
*gpl dev* has sent. Anyone who may use *gpl-exec*(1) on the job, or who has the job's Unix
account, can add a key. On a rootless worker, all jobs share one account. A port that you
open in a session is open to the worker's other users.

sftp, scp, rsync and port forwarding work as with any host. If you use VS Code's server in two
sessions, or on the worker outside a session, give each its own *remote.SSH.serverInstallPath*.
Otherwise they share one server and its GPUs.

# SYNCING

*--sync* must run in the directory from which the job was submitted. It selects files as
*gpl-run*(1) does, with the same limits, and leaves out .git, data and the checkpoint. It
reconnects by itself, and catches up on edits that were made while it did not run. From a
subdirectory, it also copies the project's other files that a new job would get.

A file in the session is replaced only if its content came from this machine, or was
downloaded by *gpl-get*(1) and is at most 16 MiB. Otherwise gpl reports the conflict. A
deletion applies only to unchanged files that came from this machine. Nothing is written
through a symbolic link. To resolve a conflict, merge the two versions on this machine, and delete
the file in the session. *--sync* then sends yours.

Without a pattern, *gpl-get*(1) skips the files that *--sync* wrote. It does not delete
local files. It first copies each replaced file of up to 16 MiB into the state directory,
where that stays for at least 90 days. Among ended sessions, a name means the newest.
Commits that you make in the session do not come back. After *--from*, it keeps
the local files that have changed since the original job was submitted.

# GIT

When your commit or branch changes, *--sync* moves the session's HEAD, branch and index
to match, also in submodules. Tags and the upstream branch are updated at the same time.
This does not change working files. It waits during a merge or rebase in the session.

A commit that exists only in the session stays on its branch. If that branch has to move,
or HEAD is detached, gpl keeps the commit on a new branch gpl-session-_COMMIT_.

git does not follow with *--no-git* or *--data .git*. A session that started before all
machines ran gpl 0.4.0 cannot follow either, and *--sync* warns when it is out of date.

# SECOND COPY

New and changed files in the session's directory are copied to another machine every 3
seconds, and when the session ends. The interval grows to a minute in a very large
directory. A session with *--no-stage* has none.

While the session runs, the copy holds files of up to 16 MiB, and 64 MiB in total. A file counts as at least 4 KiB.
Beyond the total, the top-level directories get equal shares, and their smallest files come
first. Python environments are left out. After the end, the other files are copied too.

If the session's machine is lost, *gpl-get*(1) downloads the copy. It fails for the files
that exceeded the limits, and names up to 100 of them if the session was running.

A new session prints a notice if one of the last three with its name has files that were
not downloaded.

# FILES

~/.config/gpl/ssh
	Your key for sessions, and the ssh configuration and host key of each name. Run
	*gpl dev* again after you move the gpl binary, or if the job has started again.

# EXIT STATUS

0 if the session is ready. 1 if it has ended, or if ssh or *--sync* failed. 125 if the job
was rejected or the cluster is unreachable. 130 after Ctrl-C. 2 for a usage error.

# SEE ALSO

*gpl*(1), *gpl-run*(1), *gpl-exec*(1), *gpl-get*(1), *ssh_config*(5)
