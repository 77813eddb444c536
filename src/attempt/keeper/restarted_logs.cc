#include "attempt/keeper/restarted_logs.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <vector>

#include "gpl/artifact/folder.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

std::optional<std::string> read_log_start(int work, const std::string& path) {
  const posix::Fd file =
      posix::open_job_path(work, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  std::string start(std::size_t{16} * 1024, '\0');
  const ssize_t size = file.valid() ? ::pread(file.get(), start.data(), start.size(), 0) : -1;
  if (size < 0) return std::nullopt;
  start.resize(static_cast<std::size_t>(size));
  return start;
}

/// False for the formats that are always written as a whole.
bool may_be_appended_to(const std::string& path) {
  return std::ranges::none_of(
      std::array{".pt", ".pth", ".ckpt", ".safetensors", ".onnx", ".gguf", ".keras", ".npz",
                 ".parquet", ".png", ".jpg", ".jpeg", ".gif", ".svg", ".pdf", ".mp4"},
      [&](const char* suffix) { return path.ends_with(suffix); });
}

}  // namespace

std::string restarted_logs_warning(const std::string& work, const JobDescription& job) {
  const Result<posix::Fd> root = posix::open_folder(work);
  if (!root.ok()) return "";
  const auto placed = [&](std::string_view path) {
    return placed_path(layout_of(job.spec).directory, path).value_or("");
  };
  std::size_t names_left = 10'000;
  for (std::vector<std::string> pending = {std::string(saved_outputs_prefix)}; !pending.empty();) {
    const std::string prefix = std::move(pending.back());
    pending.pop_back();
    const auto directory =
        artifact::Folder::read(root.value().get(), placed(prefix.substr(0, prefix.size() - 1)));
    if (!directory.ok()) continue;
    for (const posix::FolderName& child : directory.value().names) {
      if (names_left-- == 0) return "";
      const std::string saved = prefix + child.name;
      if (child.type == DT_DIR || child.type == DT_UNKNOWN) pending.push_back(saved + "/");
      if (!may_be_appended_to(saved)) continue;
      const std::string path = saved.substr(saved.find('/', saved_outputs_prefix.size()) + 1);
      const std::optional<std::string> before = read_log_start(root.value().get(), placed(saved));
      const std::optional<std::string> now = read_log_start(root.value().get(), placed(path));
      if (before && now && !now->starts_with(*before))
        return "warning: this attempt started " + printable(relative_path(path)) +
               " again, so the file lacks what earlier attempts wrote to it. If the job appends to "
               "the file, " +
               (*job.checkpoint->is_pattern
                    ? ""
                    : "keep it in " + printable(relative_path(job.checkpoint->folder)) + "/, or ") +
               "pass --checkpoint .";
    }
  }
  return "";
}

}  // namespace gpl::attempt
