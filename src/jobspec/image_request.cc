#include "jobspec/image_request.h"

#include <filesystem>

#include "gpl/core/text.h"

namespace gpl::jobspec {

Status read_image(const cli::ParsedOptions& options, JobRequest& asked) {
  if (!options.has("image")) return success();
  const std::string text = options.last("image");
  ContainerImage& image = asked.job.requirement.image->emplace();
  image.reference = text;
  const bool is_path = text.starts_with('/') || text.starts_with('.') ||
                       (to_lower(text).ends_with(".sif") && text.find("://") == std::string::npos);
  if (is_path) {
    std::error_code error;
    const std::filesystem::file_status status = std::filesystem::status(text, error);
    // A missing relative path fails when it is uploaded. An absolute one may exist on the worker.
    const bool is_local = is_regular_file(status) || (error && !text.starts_with('/'));
    image.reference = std::filesystem::absolute(text, error).lexically_normal();
    image.is_staged = is_local && asked.job.spec.staging != StagingMode::none;
    if (image.is_staged)
      asked.data.push_back({"", image.reference, std::string(ContainerImage::staged_path)});
  }
  if (asked.job.requirement.environment == "none") asked.job.requirement.environment.clear();
  return validate(asked.job.requirement);
}

}  // namespace gpl::jobspec
