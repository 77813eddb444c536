#include "jobspec/named_paths.h"

#include <filesystem>

#include "gpl/client/upload_consent.h"
#include "gpl/core/text.h"
#include "jobspec/project_settings.h"

namespace gpl::jobspec {
namespace {

using Namer = client::UploadConsent::Namer;

/// Returns the keys of UploadConsent::paths for one value of an option.
std::vector<std::string> paths_uploaded_by(std::string_view option, const std::string& value,
                                           const std::filesystem::path& here) {
  std::vector<std::string> paths;
  if (option == "stage") paths.push_back(here / value);
  if (option == "image") paths.push_back((here / value).lexically_normal());
  if (option == "data")
    if (const auto wish = client::parse_data(value); wish.ok() && wish.value().job.empty())
      paths.push_back(here / wish.value().path);
  if (TextCursor text(value); option == "env" && text.take("PYTHONPATH="))
    for (const std::string_view entry : split(text.rest(), ':')) paths.push_back(here / entry);
  return paths;
}

}  // namespace

client::UploadConsent consent_of(const JobRequest& request, const std::string& here) {
  client::UploadConsent consent;
  const auto note = [&](std::string_view option, const std::string& value, Namer namer) {
    for (const std::string& path : paths_uploaded_by(option, value, here))
      consent.paths[path] = namer;
    if (option == "environment") consent.environment_namer = namer;
  };
  const JobSpec& spec = request.job.spec;
  for (const std::string& path : spec.stage) note("stage", path, Namer::earlier_job);
  for (const client::DataWish& wish : request.data) note("stage", wish.path, Namer::earlier_job);
  const bool copies_path = std::ranges::count(request.options.all("env"), "PYTHONPATH") > 0;
  for (const auto& [name, value] : spec.env)
    if (name == "PYTHONPATH")
      note("env", "PYTHONPATH=" + value, copies_path ? Namer::user : Namer::earlier_job);
  // The defaults come first among the values of an option.
  for (const char* option : {"stage", "data", "image", "env", "environment"}) {
    auto defaults = std::ranges::count_if(request.origins, [&](const OptionOrigin& each) {
      return each.is_default && each.option == option;
    });
    for (const std::string& value : request.options.all(option))
      note(option, value, defaults-- > 0 ? Namer::project : Namer::user);
  }
  consent.environment = request.job.requirement.environment;
  consent.trusts_project = request.options.has("trust-project");
  return consent;
}

void attribute_to_project(client::UploadConsent& consent, const std::string& here) {
  // A rerun does not depend on a valid project file.
  const Project project = read_project().value_or({});
  for (const ProjectSetting& setting : project.settings)
    for (const std::string& path : paths_uploaded_by(setting.name(), setting.value, here))
      if (const auto named = consent.paths.find(path);
          named != consent.paths.end() && named->second == Namer::earlier_job)
        named->second = Namer::project;
}

}  // namespace gpl::jobspec
