// Any bytes given as a job file: no crash, and what is accepted is valid.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "commands.h"
#include "gpl/jobspec/job_request.h"

// The table is main.cc's, which is not linked here.
std::span<const gpl::cmd::Command* const> gpl::cmd::commands() { return {}; }

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto job = gpl::jobspec::parse_job_file(text, "job.toml");
  if (job.ok()) {
    // The command line can still add the retries.
    const auto request = gpl::jobspec::read_job(job.value());
    if (!request.ok() && !request.error().message.starts_with("--retry-on requires")) std::abort();
  }
  if (!job.ok() && job.error().message.rfind("job.toml:", 0) != 0) std::abort();
  return 0;
}
