// Up to gpl 0.4.0, a run without a cluster kept its output files in an attempt directory. Format 1
// had the records `spec` and `exit` instead of `order` and `collected`. Later formats added:
//
//   manifest    a record with `path`, `size` (-1 for a link) and `content` for each file, and
//   `count` checkpoint  an encoded tree of further files, which `gpl leave` has kept in `store/`
#include "gpl/migrate/local_runs.h"

#include <sys/stat.h>

#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/temp_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/record.h"
#include "migrate/pending_files.h"

namespace gpl::migrate {
namespace {

/// A file that is missing, or that a power failure left incomplete, gives an empty record.
Result<posix::Record> read_run_record(const std::string& path) {
  const auto bytes = read_if_present(path);
  if (!bytes.ok()) return bytes.error();
  return posix::Record::decode(bytes.value().value_or("")).value_or({});
}

Outcome parse_run_outcome(std::string_view text) {
  TextCursor cursor(text);
  if (cursor.take("exited ")) return Exited{number_in<int>(cursor.rest()).value_or(1)};
  if (cursor.take("signalled ")) return Signalled{number_in<int>(cursor.rest()).value_or(9)};
  for (const Outcome& each : {Outcome{TimedOut{}}, Outcome{Cancelled{}}, Outcome{FailedToStart{}}})
    if (name_of(each) == text) return each;
  return Lost{"gpl was killed, or its machine stopped"};
}

/// Keeps the files that are newer than `staged`, or than `spec` in format 1.
Status collect_killed_run(const attempt::AttemptFolder& run, const posix::Record& spec) {
  const Result<std::optional<attempt::StagedMark>> staged = run.staged();
  if (!staged.ok()) return staged.error();
  struct stat status = {};
  if (!staged.value() && ::fstatat(run.descriptor(), "spec", &status, 0) != 0) return success();
  (void)attempt::TempFolder::remove(staged.value() ? run.read_trace().temp_folder
                                                   : std::string(spec.get("temp_folder")));
  const Result<bool> collected =
      run.collect({staged.value() ? staged.value()->changed_ns : posix::ctime_ns(status), nullptr},
                  run.read_layout());
  return collected.ok() ? success() : collected.error();
}

/// Also adds the files that are missing, so that a download reports them.
Status add_recorded_hashes(const attempt::AttemptFolder& run, attempt::SalvagedJob& job) {
  const auto bytes = read_if_present(run.path() + "/manifest");
  if (!bytes.ok()) return bytes.error();
  if (!bytes.value()) {
    if (std::holds_alternative<Lost>(job.outcome))
      job.doubt =
          "the output files may be incomplete, because gpl was killed before it synced them";
    return success();
  }
  const posix::Record record = posix::Record::decode(*bytes.value()).value_or({});
  const std::vector<std::string> paths = record.all("path");
  const std::vector<std::string> sizes = record.all("size");
  const std::vector<std::string> contents = record.all("content");
  if (record.get("count") != std::to_string(paths.size()) || sizes.size() != paths.size() ||
      contents.size() != paths.size()) {
    job.doubt = "the output files cannot be verified, because their manifest was damaged";
    return success();
  }
  for (std::size_t i = 0; i < paths.size(); ++i) {
    attempt::SalvagedFile& file = job.files[paths[i]];
    file.directory = run.files_path();
    file.entry.path = paths[i];
    file.entry.type = sizes[i] == "-1" ? artifact::EntryType::symlink : artifact::EntryType::file;
    file.entry.size_bytes = number_in<std::uint64_t>(sizes[i]).value_or(0);
    file.content = bytes_in_hex(contents[i]);
  }
  return success();
}

}  // namespace

Result<attempt::SalvagedJob> read_local_run(const attempt::AttemptFolder& run) {
  const Result<posix::Record> spec = read_run_record(run.path() + "/spec");
  if (!spec.ok()) return spec.error();
  const Result<posix::Record> exit = read_run_record(run.path() + "/exit");
  if (!exit.ok()) return exit.error();
  const Result<std::optional<attempt::CollectedMark>> collected = run.collected();
  if (!collected.ok()) return collected.error();
  Result<AttemptOrder> order = run.read_order();
  if (!order.ok() && order.error().code == Code::io) return order.error();

  attempt::SalvagedJob job;
  if (order.ok()) {
    job.description = std::move(order.value().description);
    job.started_at = run.read_trace().started_at;
  } else {
    job.description.spec.command = spec.value().all("argv");
    job.description.spec.name = spec.value().get("name");
    job.description.spec.folder = spec.value().get("source_folder");
    if (const std::int64_t ms = spec.value().number("started_ms")) job.started_at = Instant{ms};
  }
  const attempt::CollectedMark end = collected.value().value_or(
      {{}, {}, {exit.value().number("ended_ms")}, std::string(exit.value().get("outcome"))});
  if (end.outcome.empty())
    if (Status moved = collect_killed_run(run, spec.value()); !moved.ok()) return moved.error();
  job.outcome = parse_run_outcome(end.outcome);
  job.ended_at = std::max(end.at, job.started_at.value_or(Instant{}));

  const Result<std::vector<artifact::Entry>> files = run.files();
  if (!files.ok()) return files.error();
  for (const artifact::Entry& file : files.value()) {
    job.files[file.path] = {run.files_path(), file, std::nullopt};
    if (end.at == Instant{}) job.ended_at = std::max(job.ended_at, {file.mtime_ns / 1'000'000});
  }
  job.submitted_at = job.started_at.value_or(job.ended_at);
  job.problems = run.left_out().value_or({});
  if (Status added = add_recorded_hashes(run, job); !added.ok()) return added.error();
  const auto checkpoint = read_if_present(run.path() + "/checkpoint");
  if (!checkpoint.ok()) return checkpoint.error();
  if (!checkpoint.value()) return job;
  Result<artifact::Manifest> tree = artifact::decode_manifest(*checkpoint.value());
  if (tree.ok())
    job.checkpoint = std::move(tree).value();
  else
    job.problems.push_back("cannot read the job's checkpoint: " + tree.error().message);
  return job;
}

}  // namespace gpl::migrate
