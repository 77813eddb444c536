#pragma once

#include <string>
#include <string_view>

#include "gpl/client/session.h"

namespace gpl::client {

/// Downloads one of a job's attachments (gpl/attempt/attachments.h).
Result<std::string> fetch_attachment(Session& session, JobId job, std::string_view path);

}  // namespace gpl::client
