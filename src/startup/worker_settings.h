#pragma once

#include <optional>
#include <string>

#include <vector>
#include "gpl/cli/option_table.h"
#include "gpl/config/folders.h"
#include "gpl/peer/peer.h"

namespace gpl::startup {

struct Service {
  config::Folders folders;
  peer::PeerOptions options;
  std::vector<std::string> arguments;  ///< the command and its options
  std::string log_path;
  bool detached = false;
  bool events = false;
  bool told_to_end = false;      ///< by a signal, before it served
  bool may_found = true;         ///< else it waits until it has found a cluster
  bool new_key = false;          ///< nobody else can have it
  bool was_private = false;      ///< it continues the private queue
  int lifeline = -1;             ///< it stops, and so do its jobs, when this becomes readable
  std::optional<Error> refusal;  ///< of the cluster that was searched for
};

/// Combines the options with gpl.toml, and checks them. `lends` is false for a coordinator.
Result<Service> make_service(const cli::ParsedOptions& options, bool lends);
/// Also finds the cluster's key, or creates one.
Result<Service> make_service_with_key(const cli::ParsedOptions& options, bool lends);

}  // namespace gpl::startup
