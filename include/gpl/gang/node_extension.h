#pragma once

#include <functional>
#include <string>

#include "gpl/posix/loop.h"
#include "gpl/posix/spawn.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// The parts of a node that its extension uses. They outlive the extension.
struct NodeParts {
  const wire::GangPlan& plan;
  posix::Command& job;
  std::function<void(std::string)> run_on_first_node;  ///< takes shell code
};

/// Work that a higher layer adds to each node of a gang.
class NodeExtension {
 public:
  virtual ~NodeExtension() = default;

  /// Returns the value for NodeSite::host_name.
  virtual std::string offered_host_name() const = 0;
  /// Whether lines of output start with their rank or node.
  virtual bool tags_output() const = 0;
  /// Called before each start of the job's command. `folder` will be on its PATH.
  virtual Status prepare(posix::Loop& loop, const wire::in_gang::Go& go,
                         const std::string& folder) = 0;
};

}  // namespace gpl::gang
