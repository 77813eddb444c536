#pragma once

#include <string>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::cmd {

/// See startup::CheckWorkerArguments.
Status check_worker_arguments(const std::vector<std::string>& arguments);

}  // namespace gpl::cmd
