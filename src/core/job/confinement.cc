#include "gpl/core/confinement.h"

#include "gpl/core/text.h"

namespace gpl {
namespace {

bool is_memory_limit(const LimitExceeded& exceeded) {
  return exceeded.resource == LimitExceeded::Resource::memory;
}

}  // namespace

std::string format_cause(const LimitExceeded& exceeded) {
  return is_memory_limit(exceeded) ? "out of memory" : "too many processes";
}

std::string format_amounts(const LimitExceeded& exceeded) {
  const auto format = [&](std::uint64_t amount) {
    return is_memory_limit(exceeded) ? format_memory_size(amount) : std::to_string(amount);
  };
  return "peak " + format(exceeded.peak) +
         (exceeded.limit == 0 ? "" : ", limit " + format(exceeded.limit));
}

std::string format_limit_notice(const LimitExceeded& exceeded, bool is_enforced) {
  const bool is_memory = is_memory_limit(exceeded);
  if (is_memory && exceeded.limit == 0)
    return "out of memory (" + format_amounts(exceeded) +
           "): the machine ran out, and the kernel killed this job. Check what else runs there, "
           "and "
           "give every large job --memory";
  const std::string problem = is_enforced ? format_cause(exceeded)
                              : is_memory ? "warning: the job uses more memory than it requested"
                                          : "warning: the job has too many processes";
  return problem + " (" + format_amounts(exceeded) + "). " +
         (is_memory ? "Request more with --memory"
                    : "Start fewer processes and threads, or raise the worker's max_processes");
}

}  // namespace gpl
