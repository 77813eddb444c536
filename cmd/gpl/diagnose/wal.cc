#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/text.h"
#include "gpl/migrate/replay_rules.h"
#include "gpl/store/disk.h"
#include "gpl/store/segment.h"
#include "gpl/store/snapshot_file.h"
#include "gpl/store/wal_recovery.h"
#include "gpl/views/json.h"
#include "gpl/wire/codec.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow wal_rows[] = {
    {"json", Kind::flag, "", "Options:", "print JSON; with dump, one object per record"},
};

constexpr const char* wal_help_head =
    R"(Verify or print a peer's write-ahead log, which stores the cluster state.

  gpl wal check ~/.local/state/gpl/*/peer/log
  gpl wal dump --json copy-of-log | jq 'select(.kind == "command")'

Usage: gpl wal check DIR...
       gpl wal dump [--json] DIR

check reads the whole log and reports whether a peer could start from it. dump
prints its records. Both are read-only and take no lock, so they work on a copy
or on the log of a running peer. For the format and repairs, see gpl-wal(5).

Exit code: 0 intact (an incomplete last write is not damage); 1 damaged,
unreadable or written by a newer gpl; 2 usage error. With several directories,
check exits with the highest of their codes.
)";

/// A log's folder, to be read.
struct LogFolder {
  std::unique_ptr<store::FolderDisk> disk;
  std::vector<std::string> names;
};

Error no_log(const std::string& path, bool has_snapshots) {
  const std::string what = path + " contains no write-ahead log segments (wal-...)";
  if (has_snapshots) {
    return {Code::not_found,
            what +
                ", only snapshots, so it cannot be used. Restore the whole directory from a copy "
                "made after the peer last ran. Or, if other peers have the log, move this peer's "
                "state directory away and join again. See gpl-wal(5)"};
  }
  return {Code::not_found, what + ". Pass peer/log in a peer's state directory, or a copy of it"};
}

/// Code::not_found: there is no log in it.
Result<LogFolder> open_log(const std::string& path) {
  Result<std::unique_ptr<store::FolderDisk>> disk = store::FolderDisk::open_to_read(path);
  if (!disk) return std::move(disk).error();
  Result<std::vector<std::string>> names = disk.value()->list();
  if (!names) return std::move(names).error();
  if (!store::has_segments(names.value())) return no_log(path, store::has_snapshots(names.value()));
  return LogFolder{std::move(disk).value(), std::move(names).value()};
}

/// What went wrong with this log; where a running peer may be the cause, that is said.
std::string advised(const Error& error, const LogFolder& folder) {
  std::uint64_t last = 0;
  for (const std::string& name : folder.names) {
    last = std::max(last, store::parse_segment_name(name).value_or(0));
  }
  const std::optional<store::Place> place = store::place_of(error);
  // What the peer writes to, or has removed between two looks.
  const bool may_be_moving =
      error.code == Code::not_found ||
      (error.code == Code::invalid && place && place->file == store::segment_name(last));
  return error.message + (may_be_moving ? ". If the peer is running, stop it and check again" : "");
}

/// "damaged", "newer" (of a newer gpl) or "unreadable".
std::string outcome_of(const Error& error) {
  if (error.code == Code::invalid) return "damaged";
  return error.code == Code::unsupported && store::place_of(error) ? "newer" : "unreadable";
}

/// Says it on standard error. Returns 1.
int fail_wal(const std::string& message) {
  complain("wal: " + printable(message));
  return 1;
}

using Lines = std::vector<client::TextTable::Row>;

std::string range(const std::string& first, const std::string& last) {
  return first == last ? first : first + " to " + last;
}

/// What was read, up to the end or to the damage.
struct Tally {
  std::uint64_t records = 0;
  std::uint64_t first_batch = 0;
  std::uint64_t last_batch = 0;
  std::set<std::uint64_t> segments;
  std::map<raft::Index, Error> stops;  ///< entries at which a peer would stop

  Status add(const store::Batch& batch) {
    if (first_batch == 0) first_batch = batch.number;
    last_batch = batch.number;
    records += batch.records.size();
    segments.insert(batch.segment);
    for (const store::LocatedRecord& record : batch.records) {
      if (std::holds_alternative<raft::SnapshotMark>(record.body)) stops.clear();
      const auto* entry = std::get_if<raft::Entry>(&record.body);
      if (entry != nullptr) add(batch, record.offset, *entry);
    }
    return success();
  }

  void add(const store::Batch& batch, std::uint64_t offset, const raft::Entry& entry) {
    stops.erase(stops.lower_bound(entry.index), stops.end());
    if (entry.kind != raft::EntryKind::command) return;
    const auto commands = wire::decode<std::vector<gpl::Command>>(entry.data);
    if (commands) return;
    const std::string name = store::segment_name(batch.segment);
    const std::string words = "commands that cannot be decoded (" + commands.error().message + ")";
    stops.insert(
        {entry.index, commands.error().code == Code::unsupported
                          ? store::too_new(name, offset, words)
                          : store::damage(name, offset,
                                          "entry " + std::to_string(entry.index) + " contains " +
                                              words + ", so a peer would stop at this entry")});
  }
};

/// What a start reads besides the log: the state in the snapshot.
Status check_state(store::Disk& disk, const std::string& name) {
  std::vector<StatePart> parts;
  const auto failure = [&](const Error& error) {
    if (error.code == Code::unsupported) {
      return store::too_new(name, 0, "a state that cannot be decoded (" + error.message + ")");
    }
    return store::damage(
        name, 0, "the checksums match, but the snapshot contains no valid state: " + error.message);
  };
  const auto mark = store::read_snapshot(disk, name, [&](std::string_view bytes) -> Status {
    auto part = wire::decode<StatePart>(bytes);
    if (!part) return failure(part.error());
    parts.push_back(std::move(part).value());
    return success();
  });
  if (!mark) return mark.error();
  const auto state = ClusterState::restore(std::move(parts), migrate::rules_of_level);
  return state ? success() : failure(state.error());
}

/// The first thing that a peer would not get past.
Status check_content(store::Disk& disk, const store::Recovered& log, const Tally& tally) {
  if (!log.snapshot_name.empty()) {
    if (Status state = check_state(disk, log.snapshot_name); !state) return state;
  }
  const auto stop = tally.stops.upper_bound(log.restored.snapshot.index);
  if (log.begin_anew || stop == tally.stops.end()) return success();
  return stop->second;
}

void add_tally(const Tally& tally, Lines& lines) {
  if (tally.segments.empty()) return;
  lines.push_back({{"segments", std::to_string(tally.segments.size()) + ": " +
                                    range(store::segment_name(*tally.segments.begin()),
                                          store::segment_name(*tally.segments.rbegin()))}});
  lines.push_back(
      {{"batches", range(std::to_string(tally.first_batch), std::to_string(tally.last_batch))}});
  lines.push_back({{"records", std::to_string(tally.records)}});
}

std::string node_list(const std::vector<raft::NodeId>& ids) {
  std::vector<std::string> numbers;
  numbers.reserve(ids.size());
  for (const raft::NodeId id : ids) numbers.push_back(std::to_string(id.value));
  return numbers.empty() ? "-" : joined(numbers, ", ");
}

/// The newest in the log, which is in force.
raft::Configuration configuration_of(const raft::Restored& restored) {
  for (auto entry = restored.entries.rbegin(); entry != restored.entries.rend(); ++entry) {
    if (entry->kind != raft::EntryKind::configuration) continue;
    if (auto decoded = raft::decode_configuration(entry->data)) return std::move(decoded).value();
  }
  return restored.snapshot.configuration;
}

void add_state(const store::Recovered& log, Lines& lines) {
  const raft::Restored& restored = log.restored;
  const std::size_t after = restored.entries.size();
  lines.push_back({{"generation", std::to_string(log.shape.segments.back().header.generation)}});
  lines.push_back({{"entries", log.first_index == log.next_index
                                   ? "none after " + std::to_string(log.next_index - 1)
                                   : range(std::to_string(log.first_index),
                                           std::to_string(log.next_index - 1))}});
  const raft::HardState& state = restored.hard_state;
  lines.push_back({{"term", std::to_string(state.term)}});
  lines.push_back(
      {{"vote", state.vote.value == 0 ? "none" : "for " + std::to_string(state.vote.value)}});
  lines.push_back({{"snapshot", log.snapshot_name.empty()
                                    ? "none"
                                    : log.snapshot_name + ", and " +
                                          (after == 0 ? "no entry"
                                                      : std::to_string(after) +
                                                            (after == 1 ? " entry" : " entries")) +
                                          " after it"}});
  const raft::Configuration configuration = configuration_of(restored);
  lines.push_back({{"voters", node_list(configuration.voters)}});
  lines.push_back({{"learners", node_list(configuration.learners)}});
  for (const std::string& note : log.notes) lines.push_back({{"note", printable(note)}});
}

/// `before`: in front of what goes to standard error.
int check(const std::string& path, const std::string& before) {
  Result<LogFolder> folder = open_log(path);
  if (!folder) return fail_wal(folder.error().message);
  Tally tally;
  store::Disk& disk = *folder.value().disk;
  const Result<store::Recovered> log = store::recover(
      disk, folder.value().names, [&](const store::Batch& batch) { return tally.add(batch); });
  const Status fine = log ? check_content(disk, log.value(), tally)
                          : Status(Error{log.error().code, advised(log.error(), folder.value())});
  const bool passed_over = log && !log.value().damaged_snapshots.empty();
  (void)report_item(to_text({{"directory", path},
                             {"verdict", !fine         ? outcome_of(fine.error())
                                         : passed_over ? "usable"
                                                       : "intact"}}));
  Lines lines;
  add_tally(tally, lines);
  if (log) add_state(log.value(), lines);
  lines.push_back(
      {{"verdict", !fine ? outcome_of(fine.error())
                   : passed_over
                       ? "a snapshot is damaged, but a peer can still start; no action is needed"
                       : "intact"}});
  if (const int failed = print(client::to_text({{}, std::move(lines)}, std::nullopt)); failed != 0)
    return failed;
  if (!fine) return fail_wal(before + fine.error().message);
  if (!passed_over) return 0;
  for (const Error& damaged : log.value().damaged_snapshots) {
    fail_wal(before + store::without_way_out(damaged) +
             ". A peer can still start from an older state and the entries after it. The next "
             "snapshot replaces the damaged one, so no action is needed");
  }
  return 1;
}

/// Says of each log whether a peer would start from it. Returns the highest exit code.
int check_logs(const std::vector<std::string>& paths) {
  report_list("logs");
  if (paths.size() == 1) return check(paths.front(), "");
  int code = 0;
  for (const std::string& path : paths) {
    const std::string blank = &path == &paths.front() ? "" : "\n";
    if (const int failed = print(blank + printable(path) + ":\n"); failed != 0) {
      return failed;
    }
    code = std::max(code, check(path, path + ": "));
    if (code > 1) break;  // nobody reads it
  }
  return code;
}

/// A record: what --json prints of it, and the last column of the table.
struct ShownRecord {
  Json json;
  std::string what = {};

  void add(const raft::Configuration& configuration) {
    const auto number = [](const raft::NodeId id) { return id.value; };
    json["voters"] = list_of(configuration.voters, number);
    json["learners"] = list_of(configuration.learners, number);
    what = "voters " + node_list(configuration.voters) + "; learners " +
           node_list(configuration.learners);
  }
};

/// The first bytes; the length is told beside it.
std::string hex_prefix(const raft::Entry& entry) {
  constexpr std::size_t shown_bytes = 16;
  std::string text;
  for (const char byte : entry.data.substr(0, shown_bytes))
    text += hex(static_cast<unsigned char>(byte)).substr(14);
  return text + (entry.data.size() > shown_bytes ? "..." : "");
}

/// The commands of an entry by name; what no command can be read from: as `hex_prefix`.
std::string command_names(const raft::Entry& entry) {
  const auto commands = wire::decode<std::vector<gpl::Command>>(entry.data);
  if (!commands) return hex_prefix(entry);
  std::vector<std::string> names;
  for (const gpl::Command& command : commands.value()) names.emplace_back(name_of(command));
  return joined(names, ", ");
}

ShownRecord shown(const raft::Entry& entry) {
  ShownRecord record{{{"kind", enumerator_name(entry.kind)},
                      {"index", entry.index},
                      {"term", entry.term},
                      {"bytes", entry.data.size()}}};
  if (entry.kind == raft::EntryKind::command) {
    record.what = command_names(entry);
    record.json["what"] = record.what;
  }
  if (entry.kind != raft::EntryKind::configuration) return record;
  const auto configuration = raft::decode_configuration(entry.data);
  if (configuration) {
    record.add(configuration.value());
  } else {
    record.what = hex_prefix(entry);
  }
  return record;
}

ShownRecord shown(const raft::HardState& state) {
  return {{{"kind", "hard-state"}, {"term", state.term}, {"vote", or_null(state.vote.value)}},
          state.vote.value == 0 ? "no vote" : "vote for " + std::to_string(state.vote.value)};
}

ShownRecord shown(const raft::SnapshotMark& mark) {
  ShownRecord record{{{"kind", "mark"}, {"index", mark.index}, {"term", mark.term}}};
  record.add(mark.configuration);
  return record;
}

ShownRecord shown(const store::Onward& onward) {
  return {{{"kind", "onward"}, {"to_segment", onward.segment}},
          "to segment " + std::to_string(onward.segment)};
}

/// A line of the table, by the names that its columns have in --json. They are as wide as most are;
/// a wider one is not cut.
std::string table_line(const Json& columns, const std::string& what) {
  const auto cell = [&](const char* name) {
    const auto found = columns.find(name);
    if (found == columns.end()) return std::string();
    return found->is_string() ? found->get<std::string>() : found->dump();
  };
  std::array<char, 256> line{};
  std::snprintf(line.data(), line.size(), "%7s  %10s  %9s  %-13s  %9s  %6s  %7s  ",
                cell("segment").c_str(), cell("offset").c_str(), cell("batch").c_str(),
                cell("kind").c_str(), cell("index").c_str(), cell("term").c_str(),
                cell("bytes").c_str());
  std::string text = line.data() + printable(what);
  text.erase(text.find_last_not_of(' ') + 1);
  return text + "\n";
}

/// Prints each record as a line, as the batches come.
int dump(const std::string& path, bool json) {
  int exit_code = 0;
  const auto put = [&](const std::string& text) {
    if (exit_code == 0) exit_code = print(text);
  };
  // The last object of --json: how the log ends, where, and a sentence.
  const auto end = [&](const std::string& how, const std::optional<store::Place>& place,
                       const std::string& message) {
    if (json)
      put(to_text({{"schema", 1},
                   {"end", how},
                   {"file", place ? Json(place->file) : Json(nullptr)},
                   {"offset", place ? Json(place->offset) : Json(nullptr)},
                   {"message", or_null(message)}}));
  };
  const auto fail = [&](const Error& error, const std::string& message) {
    end(outcome_of(error), store::place_of(error), printable(message));
    return fail_wal(message);
  };
  Result<LogFolder> folder = open_log(path);
  if (!folder) return fail(folder.error(), folder.error().message);
  if (!json)
    put(table_line({{"segment", "SEGMENT"},
                    {"offset", "OFFSET"},
                    {"batch", "BATCH"},
                    {"kind", "KIND"},
                    {"index", "INDEX"},
                    {"term", "TERM"},
                    {"bytes", "BYTES"}},
                   "DETAILS"));
  const auto take = [&](const store::Batch& batch) -> Status {
    std::string text;
    for (const store::LocatedRecord& located : batch.records) {
      const ShownRecord record =
          std::visit([](const auto& body) { return shown(body); }, located.body);
      Json line{{"segment", batch.segment}, {"offset", located.offset}, {"batch", batch.number}};
      line.update(record.json);
      text += json ? to_text(line) : table_line(line, record.what);
    }
    put(text);
    if (exit_code != 0) return Error{Code::io, "nobody reads what is printed"};
    return success();
  };
  const Result<store::Recovered> read =
      store::recover(*folder.value().disk, folder.value().names, take);
  if (exit_code != 0) return exit_code;
  if (!read) return fail(read.error(), advised(read.error(), folder.value()));
  const store::Recovered& log = read.value();
  for (const std::string& note : log.notes) complain("wal: " + note);
  const bool passed_over = !log.damaged_snapshots.empty();
  if (passed_over) {
    end("damaged", store::place_of(log.damaged_snapshots.front()),
        store::without_way_out(log.damaged_snapshots.front()));
  } else if (log.shape.torn) {
    const store::SegmentShape& last = log.shape.segments.back();
    end("torn", store::Place{store::segment_name(last.header.number), last.end}, log.notes.back());
  } else {
    end("clean", std::nullopt, "");
  }
  return exit_code != 0 ? exit_code : passed_over ? 1 : 0;
}

std::string wal_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  if (words.empty()) return "missing subcommand: expected check or dump";
  const bool dumps = words[0] == "dump";
  if (!dumps && words[0] != "check")
    return "unknown subcommand '" + printable(words[0]) + "': expected check or dump";
  if (dumps && words.size() != 2) return "dump takes one directory";
  if (words.size() < 2) return "check takes at least one directory";
  return "";
}

int read_wal(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  try {
    return words[0] == "dump" ? dump(words[1], call.options.has("json"))
                              : check_logs({words.begin() + 1, words.end()});
  } catch (const std::bad_alloc&) {
    return fail_wal(
        "not enough memory to read this log. The newest snapshot and all entries after it must fit "
        "in memory. Close other programs, or check a copy on another machine");
  }
}

}  // namespace

const Command wal_command = {.name = "wal",
                             .summary = "verify or print a peer's write-ahead log",
                             .run = read_wal,
                             .options = wal_rows,
                             .help = wal_help_head,
                             .takes = Takes::log_folder,
                             .fault = wal_fault};

}  // namespace gpl::cmd
