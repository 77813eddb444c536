#include "slurm/submit/batch_export.h"

#include <algorithm>
#include <set>

#include "gpl/config/caller_variables.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/probe/machine.h"

namespace gpl::slurm {

bool exports_all(std::string_view list) {
  return std::ranges::any_of(split(list, ','), [](auto item) { return to_lower(item) == "all"; });
}

cli::ParsedOptions options_for_export(std::string_view list, const cli::ParsedOptions& flags) {
  cli::ParsedOptions options;
  const std::vector<std::string_view> items = split(list, ',');
  for (const std::string_view item : items)
    if (item.contains('=')) options.values["env"].emplace_back(item);
  std::set<std::string> assigned;
  for (const auto& entries : {options.all("env"), flags.all("env"), flags.all("secret")})
    for (const std::string& entry : entries) assigned.insert(entry.substr(0, entry.find('=')));
  for (const std::string& entry : probe::own_environment()) {
    const std::string name = entry.substr(0, entry.find('='));
    if (!is_variable_name(name) || name == entry || assigned.contains(name)) continue;
    const std::string value = entry.substr(name.size() + 1);
    const bool is_secret = config::is_credential(name, value);
    if (std::ranges::count(items, name) > 0 ||
        (is_secret && exports_all(list) && !config::describes_session(name, value)))
      options.values[is_secret ? "secret" : "env"].push_back(name);
  }
  return options;
}

}  // namespace gpl::slurm
