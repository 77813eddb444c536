#pragma once

#include <sys/types.h>

namespace gpl::bridge {

/// Deletes the large values that killed Python programs of this user have left in /dev/shm and the
/// temporary directory. A running program keeps its directories locked.
/// `exiting` is a program whose pipe has closed, or 0. A dying process can release its locks later
/// than its pipes, so they are awaited for up to 2 s.
void remove_abandoned_values(pid_t exiting);

}  // namespace gpl::bridge
