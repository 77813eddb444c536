#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "commands.h"
#include "gpl/artifact/chunk.h"
#include "gpl/client/text_table.h"
#include "gpl/core/short_list.h"
#include "gpl/posix/clock.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow data_rows[] = {
    {"on", Kind::value, "PEER", "Options:", "with rm-home: only on this machine"},
    {"quiet", Kind::flag, "", "Options:", "print only IDs and errors"},
    peers_row,
};

constexpr const char* data_help_head =
    R"(List, pin or remove the job inputs that are cached on the cluster's machines.

  gpl data ls
  gpl data pin data/imagenet        keep it cached even if no job uses it
  gpl data rm 3fa9c2d1              delete it from every machine's cache
  gpl data prune                    free the inputs of all ended jobs

Usage: gpl data [OPTIONS] [ls|prune]
       gpl data [OPTIONS] rm|pin|unpin NAME...
       gpl data [OPTIONS] rm-home [PERSON]

  ls       list the cached inputs, and each machine's disk usage (default)
  prune    delete all inputs that are not pinned and that no unfinished job
           needs, and the compile caches and built environments not in use
  rm       delete NAME from every machine's cache
  pin      keep NAME cached even if no job uses it
  unpin    allow NAME to be evicted again
  rm-home  empty the home that system workers made for PERSON's jobs, or yours

The cache holds --data paths, working directories and Python environments, so
that later jobs upload only what changed. NAME is a path given to --data, its
last component, or an ID from 'gpl data ls'. Your original files are not
affected, but after rm or prune a job can be rerun only with your current files.
Except for emptying your own home, this command needs an administrator.
)";

/// One data set on all peers that have it.
struct KeptSet {
  wire::HeldData held;
  std::vector<std::string> peers;
  std::string id;
};

std::vector<KeptSet> kept_sets(const wire::DataSets& said) {
  std::map<std::pair<std::string, ContentId>, KeptSet> by_name;
  for (const wire::HeldData& each : said.held) {
    const std::string id =
        artifact::Digest::from_bytes(each.set.tree).value_or(artifact::Digest()).hex().substr(0, 8);
    KeptSet& kept =
        by_name.try_emplace({each.set.name, each.set.tree}, KeptSet{each, {}, id}).first->second;
    kept.peers.insert(std::upper_bound(kept.peers.begin(), kept.peers.end(), each.peer), each.peer);
    kept.held.used_at = std::max(kept.held.used_at, each.used_at);
    kept.held.pinned = kept.held.pinned || each.pinned;
  }
  std::vector<KeptSet> sets;
  sets.reserve(by_name.size());
  for (auto& [name, kept] : by_name) sets.push_back(std::move(kept));
  return sets;
}

Json disk_usage_json(const wire::DiskUsage& usage) {
  const auto home_json = [](const wire::HomeUsage& home) {
    return Json{{"user", home.person}, {"bytes", home.bytes}};
  };
  return {{"peer", usage.peer},
          {"inputs_bytes", usage.inputs_bytes},
          {"jobs_bytes", usage.jobs_bytes},
          {"copies_bytes", usage.copies_bytes},
          {"caches_bytes", usage.caches_bytes},
          {"homes_bytes", wire::homes_bytes(usage)},
          {"homes", list_of(*usage.homes, home_json)},
          {"other_bytes", usage.other_bytes},
          {"free_bytes", usage.free_bytes},
          {"complete", usage.is_complete}};
}

std::string format_disk_usage(const std::vector<wire::DiskUsage>& machines) {
  client::TextTable table{
      {"MACHINE", "INPUTS", "JOBS", "COPIES", "CACHES", "OTHER", "TOTAL", "FREE"}, {}};
  client::TextTable homes{{"MACHINE", "HOME OF", "SIZE"}, {}, false, {"SIZE"}};
  for (const wire::DiskUsage& usage : machines)
    for (const wire::HomeUsage& home : *usage.homes)
      homes.rows.push_back(
          {{printable(usage.peer), printable(home.person), format_file_size(home.bytes)}});
  const auto add_homes = [&](std::vector<std::string>& cells, const std::string& cell) {
    if (!homes.rows.empty()) cells.insert(cells.end() - 3, cell);
  };
  add_homes(table.header, "HOMES");
  table.numbers.assign(table.header.begin() + 1, table.header.end());
  for (const wire::DiskUsage& usage : machines) {
    auto& row = table.rows.emplace_back();
    row = {{printable(usage.peer), format_file_size(usage.inputs_bytes),
            format_file_size(usage.jobs_bytes), format_file_size(usage.copies_bytes),
            format_file_size(usage.caches_bytes), format_file_size(usage.other_bytes),
            format_file_size(wire::total_bytes(usage)), format_file_size(usage.free_bytes)},
           usage.is_complete ? "" : "at least; measuring took too long"};
    add_homes(row.cells, format_file_size(wire::homes_bytes(usage)));
  }
  return (homes.rows.empty() ? ""
                             : client::to_text(homes, terminal_width(), takes_colour()) +
                                   "'gpl data rm-home PERSON' empties a home.\n\n") +
         client::to_text(table, terminal_width(), takes_colour()) +
         client::wrapped(
             "INPUTS includes earlier versions and checkpoints. CACHES is the jobs' GPL_CACHE_DIR.",
             0, terminal_width().value_or(SIZE_MAX)) +
         "\n"
         "'gpl data prune' deletes unused inputs and caches.\n"
         "'gpl forget JOB' deletes a job's checkpoint and output files.";
}

int list_data(const std::vector<KeptSet>& sets, std::vector<wire::DiskUsage> usage,
              const Call& call) {
  std::ranges::sort(usage, {}, &wire::DiskUsage::peer);
  if (call.options.has("json"))
    return print(to_text({{"schema", 1},
                          {"data", list_of(sets,
                                           [](const KeptSet& kept) {
                                             return Json{
                                                 {"id", kept.id},
                                                 {"kind", enumerator_name(kept.held.set.kind)},
                                                 {"name", kept.held.set.name},
                                                 {"size_bytes", kept.held.set.size_bytes},
                                                 {"used_ms", kept.held.used_at},
                                                 {"pinned", kept.held.pinned},
                                                 {"peers", kept.peers}};
                                           })},
                          {"disks", list_of(usage, disk_usage_json)}}));
  std::string ids;
  client::TextTable table{
      {"ID", "KIND", "SIZE", "USED", "ON", "NAME"}, {}, false, {"SIZE", "USED"}};
  for (const auto& [held, peers, id] : sets) {
    ids += id + "\n";
    table.rows.push_back(
        {{id, std::string(enumerator_name(held.set.kind)), format_file_size(held.set.size_bytes),
          format_short(posix::wall_clock() - held.used_at) + " ago", printable(joined(peers, ",")),
          printable(held.set.name)},
         held.pinned ? "pinned" : ""});
  }
  if (sets.empty())
    call.voice.say("no data is cached. 'gpl run --data PATH' uploads and caches a path");
  if (call.options.has("quiet")) return print(ids);
  std::string text = sets.empty() ? "" : client::to_text(table, terminal_width(), takes_colour());
  if (!usage.empty()) text += (text.empty() ? "" : "\n") + format_disk_usage(usage) + "\n";
  return print(text);
}

int prune_data(Call& call) {
  wire::AskData request{wire::AskData::Action::remove, {}};
  request.all_unused = true;
  const auto done = call.session->ask_for<wire::DataSets>(request);
  if (!done.ok()) return complain_of_answer(done.error(), *call.session);
  for (const std::string& problem : done.value().problems) call.voice.complain(problem);
  if (!done.value().problems.empty()) return 1;
  call.voice.say(
      "deleted the unpinned inputs of ended jobs, and the caches that are not in use. 'gpl data "
      "ls' shows the free space");
  return 0;
}

int clear_home(Call& call) {
  const std::string person = call.options.rest.size() > 1 ? call.options.rest[1] : "";
  const auto done =
      call.session->ask_for<wire::DataSets>(wire::ClearHome{person, call.options.last("on")});
  if (!done.ok()) return complain_of_answer(done.error(), *call.session);
  bool has_cleared = false;
  for (const wire::DiskUsage& usage : *done.value().usage) {
    if (usage.homes->empty()) continue;
    call.voice.say("emptied " +
                   (usage.homes->size() == 1 ? "the home" : counted(usage.homes->size(), "home")) +
                   " of " + usage.homes->front().person + " on " + usage.peer);
    has_cleared = true;
  }
  for (const std::string& problem : done.value().problems) call.voice.complain(problem);
  if (!has_cleared && done.value().problems.empty())
    complain(person.empty()
                 ? "no system worker has made a home for your jobs"
                 : "found no home of " + in_quotes(person) + ". 'gpl data ls' lists the homes");
  return has_cleared && done.value().problems.empty() ? 0 : 1;
}

/// All versions of one name.
Result<std::vector<KeptSet>> sets_named(const std::vector<KeptSet>& sets, std::string word) {
  std::error_code no_folder;
  std::string path = std::filesystem::absolute(word, no_folder).lexically_normal();
  for (std::string* each : {&word, &path})
    while (each->size() > 1 && each->ends_with('/')) each->pop_back();
  std::vector<KeptSet> found;
  std::copy_if(sets.begin(), sets.end(), std::back_inserter(found), [&](const KeptSet& kept) {
    return kept.id == word || kept.held.set.name == word || kept.held.set.name == path;
  });
  if (!found.empty()) return found;
  std::copy_if(sets.begin(), sets.end(), std::back_inserter(found),
               [&](const KeptSet& kept) { return kept.held.set.name.ends_with("/" + word); });
  if (found.empty())
    return Error{Code::not_found, "no cached data matches " + in_quotes(word) +
                                      ". Run 'gpl data ls' to list the cache"};
  if (found.front().held.set.name == found.back().held.set.name) return found;
  return Error{Code::not_found, in_quotes(word) + " is ambiguous: it matches " +
                                    found.front().held.set.name + " and " +
                                    found.back().held.set.name + ". Use the full path or the ID"};
}

/// Whether it was done everywhere.
bool change_data(Call& call, const KeptSet& kept) {
  using Action = wire::AskData::Action;
  const std::string& verb = call.options.rest.front();
  const Action action = verb == "rm" ? Action::remove : verb == "pin" ? Action::pin : Action::unpin;
  const auto done =
      call.session->ask_for<wire::DataSets>(wire::AskData{action, kept.held.set.tree});
  if (!done.ok()) return complain_of_answer(done.error(), *call.session) == 0;
  for (const KeptSet& changed : kept_sets(done.value()))
    call.voice.say(joined({verb == "rm" ? "removed" : verb + "ned", kept.held.set.name, "on",
                           short_list(changed.peers)},
                          " "));
  const std::vector<std::string>& problems = done.value().problems;
  for (const std::string& problem : std::set(problems.begin(), problems.end()))
    call.voice.complain(problem);
  return problems.empty();
}

std::string data_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  if (!words.empty() && words.front() == "rm-home")
    return words.size() > 2 || words.back().empty() ||
                   (options.has("on") && options.last("on").empty())
               ? "rm-home takes at most one PERSON, and no name may be empty"
               : "";
  if (options.has("on")) return "--on applies only to 'gpl data rm-home'";
  if (words.empty()) return "";
  if (words.front() == "ls" || words.front() == "prune")
    return words.size() == 1 ? "" : words.front() + " takes no arguments";
  if (words.front() != "rm" && words.front() != "pin" && words.front() != "unpin")
    return "unknown subcommand " + in_quotes(words.front()) +
           ": expected ls, rm, pin, unpin, prune or rm-home";
  return words.size() > 1 ? ""
                          : words.front() + " needs a NAME. Run 'gpl data ls' to list the cache";
}

int do_data(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (!words.empty() && words.front() == "prune") return prune_data(call);
  if (!words.empty() && words.front() == "rm-home") return clear_home(call);
  wire::AskData request;
  request.with_usage = words.size() < 2 && (call.options.has("json") || !call.options.has("quiet"));
  const auto said = call.session->ask_for<wire::DataSets>(request);
  if (!said.ok()) return complain_of_answer(said.error(), *call.session);
  const std::vector<KeptSet> sets = kept_sets(said.value());
  if (words.size() < 2) {
    for (const std::string& problem : said.value().problems) call.voice.complain(problem);
    return list_data(sets, *said.value().usage, call);
  }
  int code = 0;
  for (auto word = words.begin() + 1; word != words.end(); ++word) {
    const Result<std::vector<KeptSet>> named = sets_named(sets, *word);
    if (!named.ok()) {
      code = complain_for("data", named.error(), 1);
      continue;
    }
    for (const KeptSet& kept : named.value())
      if (!change_data(call, kept)) code = 1;
  }
  return code;
}

}  // namespace

const Command data_command = {.name = "data",
                              .summary = "list, pin or remove cached job inputs",
                              .run = do_data,
                              .options = data_rows,
                              .help = data_help_head,
                              .takes = Takes::data_word,
                              .needs = Needs::cluster,
                              .fault = data_fault};

}  // namespace gpl::cmd
