#pragma once

#include "gpl/views/json.h"
#include "gpl/wire/load_message.h"

namespace gpl::views {

/// The value of "used" in `gpl status JOB --json`, as gpl-status(1) documents it.
Json resources_json(const wire::JobResources& resources, bool with_history);

}  // namespace gpl::views
