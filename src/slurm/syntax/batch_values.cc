#include "gpl/slurm/syntax/batch_values.h"

#include <utility>

#include "gpl/core/text.h"

namespace gpl::slurm {

std::optional<std::uint64_t> parse_slurm_memory(std::string_view text) {
  std::string size = to_lower(text);
  if (size.empty()) return std::nullopt;
  if (is_digit(size.back())) size += 'm';
  if (size.ends_with('b')) size.pop_back();
  if (!size.ends_with('i')) size += 'i';
  const Result<std::uint64_t> bytes = parse_size(size);
  return bytes.ok() ? std::optional(bytes.value()) : std::nullopt;
}

std::optional<std::vector<std::string>> parse_slurm_dependencies(std::string_view text) {
  constexpr std::pair<std::string_view, const char*> conditions[] = {{"afterok", ":ok"},
                                                                     {"afterany", ":any"},
                                                                     {"afternotok", ":fail"},
                                                                     {"aftercorr", ":each"},
                                                                     {"after", ":start"}};
  std::vector<std::string> after;
  const char* condition = ":any";  // for bare job numbers
  for (const std::string_view item : split(text, ',')) {
    std::vector<std::string_view> jobs = split(item, ':');
    for (const auto& [type, own] : conditions) {
      if (jobs.size() < 2 || jobs.front() != type) continue;
      condition = own;
      jobs.erase(jobs.begin());
      break;
    }
    for (const std::string_view job : jobs) {
      if (number_in<std::uint64_t>(job).value_or(0) == 0) return std::nullopt;
      after.push_back(std::string(job) + condition);
    }
  }
  return after;
}

}  // namespace gpl::slurm
