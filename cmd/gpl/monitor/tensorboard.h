#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "gpl/attempt/temp_folder.h"
#include "gpl/cli/option_table.h"
#include "gpl/core/result.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/spawn.h"

namespace gpl::cmd {

/// The user's TensorBoard, on a private copy of some jobs' event files that `gpl get --follow`
/// keeps up to date. The processes and the copy end with this object.
class TensorBoard {
 public:
  static constexpr std::uint16_t default_port = 6006;

  /// `options` are those of gpl web. TensorBoard will listen on `port` of 127.0.0.1.
  Status start(const cli::ParsedOptions& options, std::uint16_t port);
  bool is_listening() const;
  /// Fails if TensorBoard has exited, or if the downloads have ended without a file. Do not call
  /// it again after that.
  Status check();

 private:
  std::uint16_t port_ = 0;
  std::optional<attempt::TempFolder> directory_;
  std::vector<std::unique_ptr<posix::ForegroundProcess>> downloads_;
  std::optional<posix::ToolRun> server_;
};

}  // namespace gpl::cmd
