"""old_kernel.py COMMAND...: runs a command without the system calls that are newer than Linux 5.4. Needs root.

uname reports an old version too. A filter cannot see mount options or the names of files, so overlays in a user
namespace and the newer files of cgroups remain.
"""
import errno
import os
import signal
import sys

import seccomp

CLONE3 = 435  # The last system call of Linux 5.4. Later ones have the same number on every architecture.
PIDFD_IOCTL_TYPE = 0xFF00

rules = seccomp.SyscallFilter(seccomp.ALLOW)
rules.set_attr(seccomp.Attr.CTL_NNP, 0)  # Tests run setuid programs.
rules.set_attr(seccomp.Attr.ACT_BADARCH, seccomp.ALLOW)
for number in range(CLONE3 + 1, 512):
    rules.add_rule(seccomp.ERRNO(errno.ENOSYS), number)
rules.add_rule(seccomp.ERRNO(errno.ENOTTY), "ioctl", seccomp.Arg(1, seccomp.MASKED_EQ, 0xFF00, PIDFD_IOCTL_TYPE))
rules.load()
for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
    signal.signal(ignored_by_python, signal.SIG_DFL)
os.execvp("setarch", ["setarch", "--uname-2.6", *sys.argv[1:]])
