#pragma once

#include <string>

#include "gpl/core/result.h"
#include "gpl/posix/loop.h"

namespace gpl::web {

/// Opens a secret URL in the user's browser. Other users can read command lines, so the browser
/// gets a private file that redirects to the URL. The file is removed after a minute, or with this
/// object. The browser keeps running.
class BrowserLaunch {
 public:
  BrowserLaunch() = default;
  BrowserLaunch(const BrowserLaunch&) = delete;
  BrowserLaunch& operator=(const BrowserLaunch&) = delete;
  ~BrowserLaunch() { remove_file(); }

  /// Does nothing without $BROWSER or a display. `url` must not contain quotes or angle brackets.
  Status open(posix::Loop& loop, const std::string& url);

 private:
  Status write_file(const std::string& url);
  void remove_file();

  std::string path_;
  posix::Timer removal_;
};

}  // namespace gpl::web
