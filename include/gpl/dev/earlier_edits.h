#pragma once

#include <string>

#include "gpl/client/session.h"

namespace gpl::dev {

/// Prints a notice for each of the caller's last three ended sessions of this name that has files
/// which nobody has downloaded. Waits at most two seconds for each listing.
void mention_earlier_edits(client::Session& peer, const std::string& name,
                           const std::string& state_directory, const client::Voice& voice);

}  // namespace gpl::dev
