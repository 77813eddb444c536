#pragma once

#include <string>

#include "gpl/client/voice.h"
#include "gpl/core/result.h"

namespace gpl::slurm_commands {

/// Links Slurm's commands in `directory` to this program, and reports how the PATH affects them.
/// Changes nothing if another file has one of the names.
Status install_links(const std::string& directory, const client::Voice& voice);

/// Removes those links, and no other file.
Status remove_links(const std::string& directory, const client::Voice& voice);

}  // namespace gpl::slurm_commands
