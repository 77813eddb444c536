#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "gpl/core/result.h"

/// A warm interpreter needs the same real path in every call, because programs remember the results
/// of getcwd and realpath. Without a mount namespace, an attempt therefore lends it its `work`. One
/// atomic exchange moves the directory and leaves a symbolic link to it, so the attempt leads to
/// its files at every moment, also after a crash.
///
/// `attempt` and `interpreter` are the absolute paths of directories in STATE/attempts.
namespace gpl::attempt {

inline constexpr std::string_view interpreter_prefix = ".py-";
/// Starts the name that `work` has in every attempt of a task with a checkpoint.
inline constexpr std::string_view stable_name_prefix = ".at-";

/// Returns the path at which the interpreter sees the files of each call.
inline std::string call_path(const std::string& interpreter) { return interpreter + "/call/work"; }

/// Creates `call_path`, which leads to an empty directory between calls.
Status make_call_path(const std::string& interpreter, const std::string& directory = {});

Status lend_work(const std::string& attempt, const std::string& interpreter);
/// Lends `work` to a name in STATE/attempts. Returns false if the name is in use, or on NFS.
bool lend_work_to_name(const std::string& attempt, const std::string& name);

/// Ends the loan, if there is one. The call must have ended.
Status reclaim_work(const std::string& attempt);

/// Returns whether the interpreter has an attempt's files. It must not be deleted then.
bool has_borrowed_work(const std::string& interpreter);

/// Returns the real path of the attempt's working directory at this moment.
std::string locate_work(const std::string& attempt);

/// Returns `read(locate_work(attempt))`. Reads again if the directory has moved meanwhile, because
/// the path may then have held another call's files. A directory moves at most twice.
template <class Read>
auto read_work(const std::string& attempt, const Read& read) {
  for (std::string path = locate_work(attempt);;) {
    auto result = read(path);
    std::string current = locate_work(attempt);
    if (current == path) return result;
    path = std::move(current);
  }
}

}  // namespace gpl::attempt
