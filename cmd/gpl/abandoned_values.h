#pragma once

namespace gpl::cmd {

/// Deletes the large values that killed Python programs of this user have left in /dev/shm and the
/// temporary directory. A running program keeps its directories locked.
void remove_abandoned_values();

}  // namespace gpl::cmd
