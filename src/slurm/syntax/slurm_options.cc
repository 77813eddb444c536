#include "gpl/slurm/syntax/slurm_options.h"

#include <algorithm>
#include <utility>

#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/posix/signal_numbers.h"

namespace gpl::slurm {
namespace {

// A name that ends in '=' needs a value. The others take one only as --NAME=VALUE.
constexpr std::string_view site_options =
    "account= acctg-freq= bb= bbf= cluster-constraint= clusters= comment= constraint= contiguous "
    "core-spec= cores-per-socket= cpu-bind= cpu_bind= cpu-freq= distribution= exclude= "
    "extra-node-info= get-user-env gpu-bind= gpu-freq= gres-flags= hint= kill-on-invalid-dep= "
    "licenses= mail-type= mail-user= mem-bind= mincpus= network= nice no-kill no-requeue nodelist= "
    "ntasks-per-core= ntasks-per-socket= oversubscribe parsable partition= prefer= priority= "
    "profile= propagate qos= quiet requeue reservation= sockets-per-node= spread-job switches= "
    "threads-per-core= time-min= tmp= use-min-nodes verbose wait-all-nodes= wckey=";
constexpr std::string_view other_options =
    "allow-pending array= begin= chdir= container= cpus-per-gpu= cpus-per-task= deadline= "
    "dependency= error= "
    "exact exclusive export= export-file= gid= gpus= gpus-per-node= gpus-per-socket= "
    "gpus-per-task= gres= help hold input= job-name= jobid= kill-on-bad-exit label mem= "
    "mem-per-cpu= "
    "mem-per-gpu= mpi= multi-prog nodes= ntasks= ntasks-per-gpu= ntasks-per-node= open-mode= "
    "output= overcommit overlap pty signal= tasks-per-node= test-only time= uid= unbuffered "
    "usage version workdir= wrap=";
// These yield to the tables above in abbreviations.
constexpr std::string_view step_options =
    "accel-bind= disable-status gpu_bind= mem_bind= preserve-env quit-on-interrupt relative= "
    "resv-ports slurmd-debug= whole";
constexpr std::string_view short_options =
    "Epreserve-env rrelative Xdisable-status "
    "Aaccount aarray Bextra-node-info bbegin Cconstraint ccpus-per-task Dchdir ddependency eerror "
    "Ggpus Hhold hhelp iinput Jjob-name Kkill-on-bad-exit kno-kill Llicenses llabel Mclusters "
    "mdistribution Nnodes nntasks Oovercommit ooutput ppartition Qquiet qqos Score-spec "
    "soversubscribe ttime uunbuffered Vversion vverbose Wwait wnodelist xexclude";

std::string_view without_equals(std::string_view entry) { return entry.substr(0, entry.find('=')); }

/// Returns the table entry for a name or an unambiguous abbreviation, or "".
std::string_view find_entry(Program program, std::string_view name) {
  if (name == "wait") return program == Program::srun ? "wait=" : "wait";
  std::vector<std::string_view> matches;
  for (const std::string_view table : {site_options, other_options}) {
    for (const std::string_view entry : split(table, ' ')) {
      if (without_equals(entry) == name) return entry;
      // sbatch has no --jobid, so --job stands for --job-name.
      if (entry.starts_with(name) && entry != "jobid=") matches.push_back(entry);
    }
  }
  if (matches.empty() && program == Program::srun)
    for (const std::string_view entry : split(step_options, ' '))
      if (entry.starts_with(name)) matches.push_back(entry);
  return matches.size() == 1 ? matches.front() : "";
}

std::string_view long_name_of(std::string_view letters, char letter) {
  for (const std::string_view entry : split(letters, ' '))
    if (entry.front() == letter) return entry.substr(1);
  return "";
}

Error bad_value(const Option& option, const std::string& expected) {
  return Error{Code::invalid,
               "--" + option.name + ": expected " + expected + ", not " + in_quotes(option.value)};
}

/// With `permutes`, options may also follow other arguments.
template <class FindEntry>
Result<Arguments> parse_with(FindEntry entry_of, std::string_view letters, bool permutes,
                             const std::vector<std::string>& words) {
  Arguments parsed;
  auto next = words.begin();
  std::string grouped;  // the rest of a group such as -lu
  while (!grouped.empty() || next != words.end()) {
    if (grouped.empty() && (next->size() < 2 || !next->starts_with('-'))) {
      if (!permutes) break;
      parsed.rest.push_back(*next++);
      continue;
    }
    const std::string word = grouped.empty() ? *next++ : std::exchange(grouped, {});
    if (word == "--") break;
    const bool is_long = word.starts_with("--");
    const std::string_view entry =
        entry_of(is_long ? without_equals(std::string_view(word).substr(2))
                         : long_name_of(letters, word[1]));
    if (entry.empty())
      return Error{Code::invalid, "unknown option " + in_quotes(without_equals(word))};
    Option option{std::string(without_equals(entry)), ""};
    const std::size_t value_at = is_long ? word.find('=') : word.size() > 2 ? 1 : word.npos;
    if (value_at == word.npos && entry.ends_with('=')) {
      if (next == words.end()) return Error{Code::invalid, word + " needs a value"};
      option.value = *next++;
    } else if (value_at != word.npos && (is_long || entry.ends_with('=') || is_digit(word[2]))) {
      option.value = word.substr(value_at + 1);
    } else if (value_at != word.npos) {
      grouped = "-" + word.substr(2);
    }
    if (option.name == "tasks-per-node") option.name = "ntasks-per-node";
    if (option.name == "workdir") option.name = "chdir";
    parsed.options.push_back(std::move(option));
  }
  parsed.rest.insert(parsed.rest.end(), next, words.end());
  return parsed;
}

}  // namespace

Result<Arguments> parse_arguments(Program program, const std::vector<std::string>& words) {
  return parse_with([&](std::string_view name) { return find_entry(program, name); }, short_options,
                    false, words);
}

Result<Arguments> parse_arguments(OptionSyntax syntax, const std::vector<std::string>& words) {
  const auto entry_of = [&](std::string_view name) {
    std::vector<std::string_view> matches;
    for (const std::string_view entry : split(syntax.names, ' ')) {
      if (without_equals(entry) == name) return entry;
      if (entry.starts_with(name)) matches.push_back(entry);
    }
    return matches.size() == 1 ? matches.front() : std::string_view();
  };
  return parse_with(entry_of, syntax.letters, true, words);
}

bool is_site_option(std::string_view name) {
  return std::ranges::count(split(site_options, ' '), name, without_equals) > 0;
}

Result<std::uint32_t> parse_count(const Option& option) {
  const std::size_t size = option.name == "nodes" ? option.value.find('-') : std::string::npos;
  const std::uint32_t count = number_in<std::uint32_t>(option.value.substr(0, size)).value_or(0);
  if (count > 0 && count <= BatchScript::max_tasks) return count;
  return bad_value(option, "a number from 1 to " + std::to_string(BatchScript::max_tasks));
}

Result<std::uint64_t> parse_minutes(const Option& option) {
  const std::string lower = to_lower(option.value);
  const std::string_view text = lower;
  if (text == "unlimited" || text == "infinite" || text == "-1") return std::uint64_t{0};
  constexpr const char* formats = "MINUTES, MM:SS, HH:MM:SS or DAYS-HH[:MM[:SS]]";
  constexpr std::uint64_t seconds_in[] = {86400, 3600, 60, 1};
  const std::size_t dash = text.find('-');
  std::vector<std::string_view> parts = split(text.substr(dash + 1), ':');
  if (parts.size() > 3) return bad_value(option, formats);
  std::size_t unit = dash != text.npos ? 0 : parts.size() == 3 ? 1 : 2;
  if (dash != text.npos) parts.insert(parts.begin(), text.substr(0, dash));
  std::uint64_t total = 0;
  for (const std::string_view part : parts) {
    const auto number = number_in<std::uint32_t>(part);
    if (!number) return bad_value(option, formats);
    total += *number * seconds_in[unit++];
  }
  return (total + 59) / 60;
}

std::optional<int> parse_signal(std::string_view text) {
  constexpr int last_signal = 31;
  std::string name = to_lower(text);
  if (name.starts_with("sig")) name.erase(0, 3);
  for (int number = 1; number <= last_signal; ++number)
    if (name == to_lower(posix::signal_name(number)) || name == std::to_string(number))
      return number;
  return std::nullopt;
}

Result<StopOptions> parse_signal_option(const Option& option) {
  const std::string lower = to_lower(option.value);
  const std::size_t start = lower.find(':') + 1;
  const std::string flags = lower.substr(0, start);
  const std::size_t at = lower.find('@', start);
  const std::optional<int> signal = parse_signal(lower.substr(start, at - start));
  const auto lead = number_in<std::uint16_t>(at == lower.npos ? "60" : lower.substr(at + 1));
  if (!signal || !lead || flags.find_first_not_of("rb:") != flags.npos)
    return bad_value(option, "[B:]SIGNAL[@SECONDS] with at most 65535 seconds, as in B:USR1@60");
  // R concerns reservations, which gpl does not have.
  const bool is_for_shell = flags.find('b') != flags.npos;
  return StopOptions{std::nullopt, *signal, seconds(std::max<std::int64_t>(*lead, 1)),
                     is_for_shell ? SignalTarget::batch_shell : SignalTarget::steps};
}

Result<GpuRequest> parse_gpus(const Option& option) {
  const bool is_gres = option.name == "gres";
  if (is_gres && to_lower(option.value) == "none") return GpuRequest();
  const Error wrong =
      bad_value(option, is_gres ? "gpu:COUNT or gpu:MODEL:COUNT (gpl has no other generic "
                                  "resources; to share a GPU, use 'gpl submit --gpu-share')"
                                : "COUNT or MODEL:COUNT");
  std::vector<std::string_view> parts = split(option.value, ':');
  if (option.value.find(',') != std::string::npos || (is_gres && parts.front() != "gpu"))
    return wrong;
  if (is_gres) parts.erase(parts.begin());
  const auto count = parts.empty() ? std::nullopt : number_in<std::uint16_t>(parts.back());
  if (count) parts.pop_back();
  if (parts.size() > 1 || (!count && !is_gres) || (!parts.empty() && parts.front().empty()))
    return wrong;
  return GpuRequest{count.value_or(1), parts.empty() ? "" : std::string(parts.front())};
}

}  // namespace gpl::slurm
