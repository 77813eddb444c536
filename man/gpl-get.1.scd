gpl-get(1)

# NAME

gpl-get - download a job's output files

# SYNOPSIS

*gpl get* [_OPTIONS_] _JOB_... [_PATTERN_...]

# DESCRIPTION

*gpl get* downloads a job's output files. Each file keeps the relative path that it had in
the job's directory. It is verified against the hashes recorded when its task ended, and
is on disk when the command returns. You can download files repeatedly. OUTPUT FILES in
*gpl-run*(1) describes how long they are kept.

A file that is already in the target with the same content is not transferred, and only gets the
job's mode and time. The directories that the job created keep their times, and empty ones are
created too. A private one stays private, unless it exists here with other
files. If the target's file system refuses modes or times, the files arrive without them.

Without a _PATTERN_, files that *--out* named and delivered are skipped, unless they are missing or
differ in the directory from which the job was submitted.

If a file is damaged, or its machine is unreachable or was removed, the second copy is
used if there is one. Otherwise *gpl get* downloads the other files, names the missing
files or tasks with the cause, and exits with 1. *gpl rerun --missing* runs such tasks
again. The command waits 5 seconds for an unreachable machine, and a minute for one that
stops responding during the download.

An interrupted download of 64 MiB or more leaves the directory _.gpl-part-jobN_ in the
target. The next download of that job into the same target resumes from it.

For a running job, *gpl get* downloads the files written so far, and warns if a file
changes during the transfer. If the job's machine is gone, it downloads the latest
checkpoint; see *gpl-run*(1).

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last* or *all*. See JOBS in
*gpl*(1). *L3* is job 3 of the private queue, and can be combined with jobs of a cluster.
_JOB_._TASK_ selects one task of an array.

The first argument that is not a _JOB_ starts the patterns, so write *./12* for a file
named 12. _PATTERN_ is a glob, as for *--out* in *gpl-run*(1). By default all files are
downloaded.

With several jobs, each job's files go into a subdirectory named after its number. The jobs of a
sweep's name share one directory, and *--follow* includes those that join it; see SWEEPS in *gpl*(1). If
several tasks of an array created the same path with different content, one version is
downloaded and the other tasks are reported. *--per-task* downloads all versions.
The same applies to the nodes of one task.

A local file is replaced only if the job received it, or if *gpl* downloaded it and you have not
changed it since. A download that has replaced a file of your own counts as your own.
A file is replaced atomically, unless *--in-place* extends it. Otherwise both versions
are kept, and a message names them:

- A file that changed after the job was submitted keeps its name. The job's version is saved as
  _NAME.gpl-JOB_, and the exit code is 1.
- A file that the job never had, such as one that git ignores, is renamed to
  _NAME_*.gpl-*_JOB_*-local*, unless it is empty. So is any file that *gpl* cannot identify, for
  example because the job's source has expired. No job gets the renamed file, but git's ignore
  rules may not cover it.

After the loss of a machine, the cluster may have only an older version of a file that was
downloaded from the running job, such as that of a checkpoint. *--follow* and *--in-place* then
keep the local file. Otherwise it is renamed to _FILE_*.gpl-*_JOB_*-newer*, and the older
version is downloaded. *--force* without *--follow* replaces the local file.

If an array or a grid replaces files that were downloaded from another one, *gpl* prints the
command that downloads them again. A file that the cluster no longer has is kept as
_NAME.gpl-JOB_, with the earlier job's number.

A resumed attempt starts a log again unless its checkpoint has it; see CHECKPOINTS in *gpl-run*(1).
*gpl get* warns if an earlier attempt's version of such a file is known. It recognizes
logs by their names: _.csv_, _.tsv_, _.jsonl_, _.ndjson_ and _.log_ files, and _.txt_ files
with "log" in the name.

A symbolic link that leads out of the target directory is followed only if it is your own, and a
_PATTERN_ or your job's *--out* names it. An environment that the job built is downloaded
only if a _PATTERN_ names it. OUTPUT FILES in *gpl-run*(1) has both rules.

# OPTIONS

*--into* _DIR_
	Download into _DIR_, creating it if necessary. Default: the current directory.

*--follow*
	Keep the files up to date until the job ends. Implies *--in-place*. See FOLLOWING.

*--in-place*
	If a local file is the start of the job's version, download only the rest and append it.
	Programs that have the file open, such as TensorBoard and *tail -f*, then see the new
	bytes. All existing bytes are verified first. A file is replaced as usual if the job
	has truncated or rewritten it, or if it is a symbolic link, has another hard link, is
	read-only or belongs to another user.

*--per-task*
	Put each task's files into the subdirectory _JOB_._TASK_. The tasks of a grid keep
	their own directories. In an array or grid with *--nodes*, these hold the files of
	node 0, and each other node gets _JOB_._TASK_._NODE_.

*--source*
	Restore the submitted directory instead of the output files. See SOURCE.

*--force*
	Overwrite local files even if the job never had them, or if they changed after it was
	submitted. See also PARENT DIRECTORIES.

*--follow-links*
	Download through any symbolic link that leads out of the target directory.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--local*
	Use the private queue of this machine, not a cluster.

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only errors.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# DELETIONS AND APPENDED TEXT

In the directory from which you submitted an ended job, a download also deletes what the job
deleted, as far as a _PATTERN_ or *--out* matches. A rename is a deletion and a new file. A local
file is deleted only if it is unchanged since the submission, and the job's source has it or *gpl*
downloaded it. Any other file stays, and a message names it.

Deletions wait until all files have arrived. Nothing is deleted for a grid or a session, or with
*--per-task* or *--force*. If the job ran on a machine with the role worker, they need a _PATTERN_.

If a job appends to a withheld file _PATH_ of _SIZE_ bytes, its output file
_PATH_*.gpl-append-*_SIZE_ has only the new bytes. Patterns match it as _PATH_. A download
appends these bytes to the local _PATH_, unless it already has them. If _PATH_ has changed since the
submission, or cannot be extended, it stays as it is. The text is then saved under its own name, and
the download fails. Without a local _PATH_, it is saved under its own name too, which is no error.

# PARENT DIRECTORIES

A job can write above its submitted directory, as in _../results/model.pt_. Such a file is
downloaded in these cases:

- A _PATTERN_ or a typed *--out* matches it. Its path is relative to the target directory, and
  may lead out of the project.
- It is inside the project, and your job's *--out* matches it.
- It is inside the project, and does not exist yet, or is unchanged since *gpl get* wrote it.
  *--force* also replaces other files.

*gpl run* and *gpl attach* download every change inside the project, unless the job has *--out*.
For the last two cases, *gpl get* must run in the submitted directory, without another target. One
line names the other files, and the command that downloads them. The exit status is then 1 if
no file was downloaded, or if the project has another version of one.

A pattern matches only paths with at most as many leading _.._ as it has, so _._ and wildcards stay in
the submitted directory. _.._ alone matches everything in the parent, including the submitted
directory. An absolute pattern inside the project is taken relative to the current directory.

With several jobs, a grid, *--per-task* or *--source*, no file leaves its own directory.
_../x_ is then written as _gpl-parent-1/x_, and _../../x_ as _gpl-parent-2/x_. Links to
such files are not adjusted.

# GIT REPOSITORIES

Every download, including that of *gpl run*, leaves out the following. Symbolic links are
resolved first, and _.git_ counts in any letter case and at any depth.

- Changes to an existing repository: a _.git_ directory, file or link, the directory to which
  it points, or a bare repository.
- Hooks and configuration that a repository above the file keeps elsewhere, by a link,
  *core.hooksPath* or an include, and your global git configuration.
- In a new repository: hooks other than samples, symbolic links, pointers to existing
  repositories, the commands of an unfinished rebase, and a configuration with more than the
  basic settings of a clone. The repository works without them.
- Files that would turn the target directory itself into a bare repository.

One line names these paths, and the command that downloads them into a separate directory.
They do not affect the exit status.

To write them in place, give a pattern that contains the name _.git_, as in
*gpl get 12 sub/.git*. Hooks and configuration outside _.git_, and a bare _NAME.git_, need
their own path instead. The pattern must be in the downloading command, its job file or its
Python call. A project default does not count, nor does the *--out* of an earlier command, nor
*--force*.

*--follow* downloads a new repository when the job has ended.

# FOLLOWING

*--follow* waits for a queued job, and continues through retries and lost connections. It
checks for changes every second, or up to every 30 seconds if the files are many or large.
When the job has ended, it verifies all files and downloads what is missing. The exit status
and *--json* describe that last download, and not the job's outcome. Ctrl-C does not
affect the job, and the same command continues from the files that are there.

A file that the job is writing may be incomplete until then. A rewritten file is
transferred whole each time, so use a _PATTERN_ to leave out large checkpoints.

If the job deletes or renames a file, its local copy is deleted too, provided that this
command created it and you have not changed it. The deletion waits until all other changes
are on disk. Nothing is deleted for an attempt that was restarted or has no files left, or
while some files cannot be listed.

A job with *--no-stage* cannot be followed.

# SOURCE

*--source* restores the files as they were submitted, including uncommitted changes. The
default target is _job-N-source_. An existing file with other content is kept, however old
it is, unless you pass *--force*. The job's version is saved as _NAME.gpl-JOB-source_, and the
exit code is 1.

Files from *--data*, _.git_ and gpl's own _.gpl_ are left out, unless a _PATTERN_ starts
with their path. Inputs from other jobs are not part of the source. The project's files above
the submitted directory need a _PATTERN_ such as _../lib_ or _.._; see PARENT DIRECTORIES.

The peer that accepted a job keeps its source while the job is in the cluster's history;
see *gpl-history*(1). A full disk removes the last copy only with
*evict_inputs* in *gpl.toml*(5). The source also expires with *gpl forget --everything*,
*gpl data prune*, *gpl data rm* of the job's data, or when its holders leave the cluster.
Jobs with *--no-stage*, and those that *gpl-leave*(1) has kept, have no source.

# JSON

The object is {"schema": 1, "jobs": [...]}. Each element has *job*, the job number, and
*files*, the downloaded files as a list of {"path", "bytes"}. *bytes* is null for a
symbolic link. The object is printed even if some files could not be written, but not if
no file matches.

# EXIT STATUS

*0*
	All requested files were downloaded.

*1*
	No file matches, a file could not be written, or files are missing, damaged or
	possibly incomplete.

*2*
	Usage error.

# EXAMPLES

```
gpl get last
gpl get 12 'ckpt/*' --into results
gpl get --follow 12 runs
gpl get --source 12
```

# SEE ALSO

*gpl-ls*(1), *gpl-run*(1), *gpl-submit*(1), *gpl-status*(1), *gpl-history*(1)
