#include "gpl/peer/offer.h"

#include <algorithm>
#include <climits>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/command.h"
#include "gpl/core/text.h"
#include "gpl/core/utf8.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"
#include "gpl/probe/emulators.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

bool names(const std::string& word, const Accelerator& device) {
  return word == device.id || word == name_of(device.kind) ||
         std::ranges::count(device.partitions, word, &Partition::uuid) > 0;
}

bool is_listed(const std::string& word, const std::vector<Accelerator>& cards) {
  return std::ranges::any_of(cards, [&](const Accelerator& card) { return names(word, card); });
}

bool names_nvidia(std::string_view word) {
  return word.starts_with(name_of(AcceleratorKind::cuda)) || word.starts_with("MIG-");
}

constexpr std::string_view nvidia_problem_source = "nvidia-smi";
/// nvidia-smi's exit code for "No devices were found".
constexpr int nvidia_no_devices_exit = 6;

bool is_lent(const Lending& lending, const Accelerator& device) {
  return !lending.devices || std::any_of(lending.devices->begin(), lending.devices->end(),
                                         [&](const auto& word) { return names(word, device); });
}

/// An allocation can hold only some MIG slices of a card.
void keep_named_slices(const std::vector<std::string>& words, Accelerator& device) {
  const auto is_unnamed = [&](const Partition& slice) {
    return std::ranges::count(words, slice.uuid) == 0;
  };
  if (!std::ranges::all_of(device.partitions, is_unnamed))
    std::erase_if(device.partitions, is_unnamed);
}

std::string device_ids(const std::vector<Accelerator>& devices) {
  if (devices.empty()) return "no devices";
  std::string text;
  for (const Accelerator& device : devices) text += (text.empty() ? "" : ", ") + device.id;
  return text;
}

Status check_devices(const PeerOffer& probed, const Lending& lending) {
  if (!lending.devices) return success();
  const std::vector<Accelerator>& there = probed.accelerators;
  const bool has_driver_failed = !nvidia_failure(there, probed.problems).empty();
  for (const std::string& word : *lending.devices) {
    if (is_listed(word, there) || (has_driver_failed && names_nvidia(word))) continue;
    return Error{Code::invalid, "cannot offer " + word + ": " + probed.name + " has " +
                                    device_ids(there) +
                                    ". Change --offer, or 'devices' in gpl.toml"};
  }
  return success();
}

Result<int> parse_cpus(const std::string& text) {
  const std::optional<int> count = number_in<int>(text);
  if (!count || *count < 0)
    return Error{Code::invalid,
                 "--cpus " + in_quotes(text) + ": expected a whole number, 0 or greater"};
  return *count;
}

Result<std::uint64_t> parse_memory(const std::string& text) {
  Result<std::uint64_t> size = parse_size(text);
  if (!size.ok()) return Error{size.error().code, "--memory: " + size.error().message};
  if (size.value() == 0) return Error{Code::invalid, "--memory must be greater than 0"};
  return size;
}

/// For what apply_limits says when it closes, and for the data sets.
constexpr std::size_t closing_reserve_bytes = 1024 + most_data_sets * 34;
constexpr std::size_t most_problems_when_cut = 8;
constexpr std::size_t most_words_when_cut = 200;

bool fits(const PeerOffer& offer) {
  return encoded_bytes(offer) + closing_reserve_bytes <= offer_limit_bytes;
}

/// Fewest of `most` that have to be left out: what `without(count)` makes then fits, or nothing
/// more can be left out. Leaving out more never takes more room.
template <class Without>
PeerOffer leave_out(std::size_t most, Without&& without) {
  std::size_t low = 0;
  std::size_t high = most;
  while (low < high) {
    const std::size_t count = low + (high - low) / 2;
    if (fits(without(count)))
      high = count;
    else
      low = count + 1;
  }
  return without(low);
}

void note_left_out(PeerOffer& offer, std::size_t count, std::size_t of, const std::string& what) {
  if (count == 0) return;
  offer.problems.push_back({"offer", std::nullopt,
                            std::to_string(count) + " of " + std::to_string(of) + " " + what +
                                " are omitted because the report to the cluster has a size limit"});
}

/// Which environments to leave out first: the last ones without frameworks, then the last ones.
std::vector<std::size_t> order_of_leaving(const std::vector<PythonEnvironment>& environments) {
  std::vector<std::size_t> order;
  for (std::size_t i = environments.size(); i-- > 0;) order.push_back(i);
  std::stable_partition(order.begin(), order.end(),
                        [&](std::size_t i) { return environments[i].frameworks.empty(); });
  return order;
}

PeerOffer with_fewer_environments(const PeerOffer& offer) {
  const std::vector<std::size_t> order = order_of_leaving(offer.environments);
  PeerOffer bare = offer;
  bare.environments.clear();
  return leave_out(order.size(), [&](std::size_t count) {
    std::vector<std::size_t> kept(order.begin() + static_cast<std::ptrdiff_t>(count), order.end());
    std::sort(kept.begin(), kept.end());
    PeerOffer cut = bare;
    for (const std::size_t i : kept) cut.environments.push_back(offer.environments[i]);
    note_left_out(cut, count, order.size(), "Python environments");
    return cut;
  });
}

void cut_words(std::string& words) {
  if (words.size() <= most_words_when_cut) return;
  words.resize(utf8_prefix(words, most_words_when_cut).size());
  words += "...";
}

PeerOffer with_short_problems(PeerOffer offer) {
  // The last one says what was left out, and stays.
  auto& problems = offer.problems;
  if (problems.size() > most_problems_when_cut)
    problems.erase(problems.begin() + most_problems_when_cut - 1, problems.end() - 1);
  for (ProbeProblem& problem : problems) cut_words(problem.message);
  for (Accelerator& device : offer.accelerators) {
    if (device.problems.size() > most_problems_when_cut)
      device.problems.resize(most_problems_when_cut);
    for (std::string& words : device.problems) cut_words(words);
  }
  return offer;
}

PeerOffer with_fewer_devices(const PeerOffer& offer) {
  const std::size_t all = offer.accelerators.size();
  return leave_out(all, [&](std::size_t count) {
    PeerOffer cut = offer;
    cut.accelerators.resize(all - count);
    note_left_out(cut, count, all, "devices");
    return cut;
  });
}

}  // namespace

Result<Lending> with_options(Lending lending, const LendingOptions& options) {
  if (options.offer) {
    auto devices = config::parse_lent_devices(*options.offer);
    if (!devices.ok()) return Error{devices.error().code, "--offer: " + devices.error().message};
    lending.devices = std::move(devices).value();
  }
  if (options.cpus) {
    const Result<int> cpus = parse_cpus(*options.cpus);
    if (!cpus.ok()) return cpus.error();
    lending.cpus = cpus.value();
  }
  if (options.memory) {
    const Result<std::uint64_t> memory = parse_memory(*options.memory);
    if (!memory.ok()) return memory.error();
    lending.memory_bytes = memory.value();
  }
  return lending;
}

Status check_limits(const PeerOffer& probed, const Lending& lending) {
  if (Status fine = check_devices(probed, lending); !fine.ok()) return fine;
  if (lending.cpus && *lending.cpus > probed.host.cpus)
    return Error{Code::invalid,
                 "cannot offer " + std::to_string(*lending.cpus) + " CPUs: " + probed.name +
                     " has " + std::to_string(probed.host.cpus) +
                     " available to this process. Change --cpus, or 'cpus' in gpl.toml"};
  const std::uint64_t has = probed.host.memory_bytes;
  if (lending.memory_bytes && has != 0 && *lending.memory_bytes > has)
    return Error{Code::invalid, "cannot offer " + std::to_string(*lending.memory_bytes) +
                                    " bytes of memory: " + probed.name + " has " +
                                    std::to_string(has) + " (" + format_memory_size(has) +
                                    "). Change --memory, or 'memory' in gpl.toml"};
  return success();
}

bool has_nvidia_tool(const std::vector<Accelerator>& cards,
                     const std::vector<ProbeProblem>& problems) {
  return std::ranges::count(cards, AcceleratorKind::cuda, &Accelerator::kind) > 0 ||
         std::ranges::count(problems, nvidia_problem_source, &ProbeProblem::source) > 0;
}

std::string nvidia_failure(const std::vector<Accelerator>& cards,
                           const std::vector<ProbeProblem>& problems) {
  if (std::ranges::count(cards, AcceleratorKind::cuda, &Accelerator::kind) > 0) return "";
  const auto problem = std::ranges::find(problems, nvidia_problem_source, &ProbeProblem::source);
  if (problem == problems.end() || problem->exit == nvidia_no_devices_exit) return "";
  return problem->source + ": " + problem->message;
}

bool names_unlisted_nvidia_card(const Lending& lending, const std::vector<Accelerator>& cards) {
  return lending.devices && std::ranges::any_of(*lending.devices, [&](const std::string& word) {
           return names_nvidia(word) && !is_listed(word, cards);
         });
}

void keep_lent_cards(const Lending& lending, std::vector<Accelerator>& cards) {
  std::erase_if(cards, [&](const Accelerator& card) { return !is_lent(lending, card); });
  if (lending.devices)
    for (Accelerator& card : cards) keep_named_slices(*lending.devices, card);
}

Lending lend_nothing() {
  Lending lending;
  lending.devices.emplace();
  lending.cpus = 0;
  return lending;
}

PeerOffer apply_limits(PeerOffer probed, const Lending& lending, int minute_of_day, bool draining) {
  PeerOffer offer = std::move(probed);
  keep_lent_cards(lending, offer.accelerators);
  if (lending.cpus) offer.host.cpus = std::min(offer.host.cpus, *lending.cpus);
  if (lending.memory_bytes) {
    // Where the machine does not say what it has, its owner's word is all there is.
    const std::uint64_t has = offer.host.memory_bytes;
    offer.host.memory_bytes =
        has == 0 ? *lending.memory_bytes : std::min(has, *lending.memory_bytes);
  }
  offer.closed.clear();
  if (draining) {
    offer.closed = draining_word;
  } else if (!is_open(lending.hours, minute_of_day)) {
    offer.closed = "available " + in_words(lending.hours);
  }
  return offer;
}

int local_minute_of_day(Instant now) {
  const std::time_t time = now.since_epoch_ms / 1000;
  std::tm local = {};
  if (::localtime_r(&time, &local) == nullptr) return 0;
  return local.tm_hour * 60 + local.tm_min;
}

PeerOffer probe_offer(const config::Configuration& configuration, const Lending& lending) {
  probe::EnvironmentSearch search = probe::own_environment_search();
  search.configured = configuration.environments;
  probe::FoundEnvironments found = probe::find_environments(search);

  PeerOffer offer;
  offer.name = probe::host_name();
  offer.host = probe::host_facts(probe::SystemRoot(""));
  offer.host.libc = probe::libc_version();
  offer.host.emulated_architectures = probe::find_emulated_architectures();
  static const bool can_mount = posix::can_create_mounts();
  offer.host.can_mount = can_mount || posix::isolates_jobs();
  offer.environments = std::move(found.environments);
  offer.problems = std::move(found.problems);
  offer.labels = lending.labels;
  return fitted(std::move(offer));
}

PeerOffer fitted(PeerOffer offer) {
  if (!fits(offer)) offer = with_fewer_environments(offer);
  if (!fits(offer)) offer = with_short_problems(std::move(offer));
  if (!fits(offer)) offer = with_fewer_devices(offer);
  return offer;
}

std::size_t encoded_bytes(const PeerOffer& offer) {
  return wire::encode(Command(command::PeerUp{PeerId{}, "", "", offer, Instant{}})).size();
}

}  // namespace gpl::peer
