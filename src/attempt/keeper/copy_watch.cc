#include "attempt/keeper/copy_watch.h"

#include <dirent.h>
#include <fcntl.h>

#include <optional>
#include <utility>

#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t most_watched = 32'000;

}  // namespace

std::unique_ptr<CopyWatch> CopyWatch::begin(const std::string& folder) {
  // The files of a new copy are too recent for their times to prove anything.
  if (!posix::ChangeWatch::uses_kernel_events()) return nullptr;
  std::optional<posix::ChangeWatch> events = posix::ChangeWatch::create();
  Result<posix::Fd> root = posix::open_folder(folder);
  if (!events || !root.ok()) return nullptr;
  return std::unique_ptr<CopyWatch>(new CopyWatch(std::move(*events), std::move(root).value()));
}

CopyWatch::Progress CopyWatch::go_on() {
  if (failed_) return Progress::failed;
  if (folders_.empty()) return Progress::watched;
  const std::string below = std::move(folders_.back());
  folders_.pop_back();
  failed_ = !look_into(below);
  if (failed_) return Progress::failed;
  return folders_.empty() ? Progress::watched : Progress::goes_on;
}

bool CopyWatch::look_into(const std::string& below) {
  const std::string folder = "./" + below;
  const posix::Fd opened(::openat(root_.get(), folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened.valid()) return false;
  const Result<std::vector<posix::FolderName>> names = posix::list_folder(opened.get());
  if (!names.ok() || watched_ + names.value().size() > most_watched) return false;
  const auto watch = [&](const std::string& path) {
    ++watched_;
    return events_.add_at(root_.get(), path);
  };
  if (!watch(folder)) return false;
  for (const posix::FolderName& each : names.value()) {
    if (each.type == DT_DIR)
      folders_.push_back(below + each.name + "/");
    else if (each.type == DT_UNKNOWN || !watch(folder + each.name))
      return false;
  }
  return true;
}

bool CopyWatch::is_untouched() const { return !events_.has_changed(); }

}  // namespace gpl::attempt
