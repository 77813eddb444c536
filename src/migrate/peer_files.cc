// The order of the steps that migrate a peer.
//
// 1. Prepare: the converted log is written to peer/log.new, and other converted files beside their
//    originals. The old release can still use the directory.
// 2. Commit: peer/log is renamed to peer/log.old. No release starts without its log, so no peer
//    ever sees a mixture of the formats.
// 3. Install: the converted files are renamed into place, peer/log.new last, and peer/log.old is
//    removed. If peer/log.old exists at the next start, this step is repeated.

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/migrate/format_1.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "migrate/attempts.h"
#include "migrate/chunks.h"
#include "migrate/journaled_output.h"
#include "migrate/log_translation.h"
#include "migrate/old_log.h"
#include "migrate/old_processes.h"
#include "migrate/pending_files.h"

namespace gpl::migrate {
namespace {

constexpr const char* log_path = "/peer/log";
constexpr const char* replaced_log_path = "/peer/log.old";

enum class Progress { nothing_to_do, not_committed, committed };

Result<Progress> find_progress(const std::string& state) {
  const Result<bool> committed = posix::exists_at(AT_FDCWD, state + replaced_log_path);
  if (!committed.ok()) return committed.error();
  if (committed.value()) return Progress::committed;
  const Result<bool> is_old = is_old_log(state + log_path);
  if (!is_old.ok()) return is_old.error();
  return is_old.value() ? Progress::not_committed : Progress::nothing_to_do;
}

Status sync_peer_directory(const std::string& state) {
  const Result<posix::Fd> directory = posix::open_folder(state + "/peer");
  if (!directory.ok()) return directory.error();
  if (!posix::sync_file(directory.value().get()))
    return posix::io_error("cannot sync " + state + "/peer");
  return success();
}

Status sync_other_files(const std::string& state) {
  return sync_file_systems({state + "/attempts", state + "/mirrors", state + "/store"});
}

Status discard_all(const std::string& state) {
  Status done = posix::remove_tree_at(AT_FDCWD, pending_path(state + log_path));
  if (done.ok()) done = discard_chunks(state);
  if (done.ok()) done = discard_attempts(state);
  return done;
}

Status prepare_all(const std::string& state, const Report& report) {
  const Result<OldLog> old = read_old_log(state + log_path);
  const Result<TranslatedLog> log = old.ok() ? translate_log(old.value()) : old.error();
  if (!log.ok() && log.error().code == Code::invalid)
    return Error{Code::invalid, state + log_path + ": " + log.error().message +
                                    ". Restore the state directory from a backup; gpl-wal(5) "
                                    "describes the other ways to recover"};
  if (!log.ok()) return log.error();
  report("migrating " + state + " (" + counted(log.value().job_count, "job") +
         ") from format 1 to the current format");
  // The old release may have run since an interrupted migration wrote its pending files.
  Status done = discard_all(state);
  if (done.ok()) done = write_log(pending_path(state + log_path), log.value());
  if (done.ok()) done = prepare_attempts(state);
  if (done.ok()) done = prepare_chunks(state, log.value().trees, report);
  if (done.ok()) done = sync_other_files(state);
  return done;
}

Status prepare_and_commit(const std::string& state, const Report& report) {
  const Result<posix::Fd> keeper_lock = lock_out_keeper(state, report);
  if (!keeper_lock.ok()) return keeper_lock.error();
  Status done = prepare_all(state, report);
  if (done.ok() &&
      std::rename((state + log_path).c_str(), (state + replaced_log_path).c_str()) != 0)
    done = posix::io_error("cannot rename " + state + log_path);
  // This frees the space for the old release. The next attempt removes whatever remains.
  if (!done.ok()) static_cast<void>(discard_all(state));
  return done;
}

Status install_all(const std::string& state) {
  const Result<bool> is_pending = posix::exists_at(AT_FDCWD, pending_path(state + log_path));
  if (!is_pending.ok()) return is_pending.error();
  // Format 1 has no such file, and the peer would take its absence for a restore from a backup.
  const std::string inode_path = state + "/peer/inode";
  if (!posix::Fd(::open(inode_path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)).valid())
    return posix::io_error("cannot create " + inode_path);
  Status done = sync_peer_directory(state);
  if (is_pending.value()) {
    if (done.ok()) done = install_chunks(state);
    if (done.ok()) done = install_attempts(state);
    if (done.ok()) done = sync_other_files(state);
    // An old release that was started meanwhile has left a log directory with only its lock.
    ::unlink((state + log_path + "/lock").c_str());
    if (done.ok()) done = install_pending(state + log_path);
    if (done.ok()) done = sync_peer_directory(state);
  }
  if (done.ok()) done = posix::remove_tree_at(AT_FDCWD, state + replaced_log_path);
  return done;
}

Status migrate_format_1(const std::string& state_directory, const Report& report) {
  Result<Progress> progress = find_progress(state_directory);
  if (!progress.ok()) return progress.error();
  if (progress.value() == Progress::nothing_to_do) return success();
  const auto unchanged = [&](const Error& error) {
    return Error{error.code, "cannot migrate " + state_directory + " from format 1: " +
                                 error.message + ". The old files are unchanged"};
  };
  const Result<posix::Fd> peer_lock = lock_out_peer(state_directory);
  if (!peer_lock.ok()) return unchanged(peer_lock.error());
  // Another worker may have held the lock to migrate.
  progress = find_progress(state_directory);
  if (!progress.ok()) return progress.error();
  if (progress.value() == Progress::nothing_to_do) return success();

  if (progress.value() == Progress::committed)
    report("finishing the interrupted migration of " + state_directory);
  else if (const Status done = prepare_and_commit(state_directory, report); !done.ok())
    return unchanged(done.error());
  const Status installed = install_all(state_directory);
  if (installed.ok()) return success();
  return Error{installed.error().code,
               "cannot finish migrating " + state_directory +
                   " from format 1: " + installed.error().message +
                   ". Nothing is lost: correct this and start the worker again"};
}

}  // namespace

std::string upgrade_advice(const std::string& state_directory) {
  const Result<bool> is_old = is_old_log(state_directory + log_path);
  if (!is_old.ok() || !is_old.value()) return "";
  return "the worker runs a gpl of format 1, which cannot be upgraded one machine at a time. Let "
         "the running jobs end, run 'gpl worker stop' on every machine, and then start the "
         "workers again. This migrates their state, which cannot be undone";
}

Status migrate_peer(const std::string& state_directory, const Report& report) {
  if (Status migrated = migrate_format_1(state_directory, report); !migrated.ok()) return migrated;
  if (const Status ended = end_uncontrollable_keeper(state_directory, report); !ended.ok())
    return Error{ended.error().code,
                 "cannot upgrade " + state_directory + ": " + ended.error().message};
  const Status restored = restore_journaled_output(state_directory);
  if (restored.ok()) return success();
  return Error{restored.error().code,
               "cannot restore the job output that gpl 0.3.0 left in the keeper's journal: " +
                   restored.error().message +
                   ". Nothing is lost: correct this and start the worker again"};
}

}  // namespace gpl::migrate
