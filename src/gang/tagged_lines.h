#pragma once

#include <array>
#include <string>

#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// What one process writes goes to this one's output in whole lines, each behind "[TAG] ".
class TaggedLines {
 public:
  explicit TaggedLines(const std::string& tag) : tag_("[" + tag + "] ") {}

  TaggedLines(const TaggedLines&) = default;
  ~TaggedLines() { finish(); }

  void set_tag(const std::string& tag) { tag_ = "[" + tag + "] "; }
  /// Passes the bytes on unchanged from now on.
  void remove_tag() { tag_.clear(); }
  void add(const wire::in_gang::Wrote& wrote);
  /// Writes what is no whole line. Gives the end of its stderr, or else of its stdout.
  std::string finish();

 private:
  std::string tag_;
  std::array<std::string, 2> unfinished_;
  std::array<std::string, 2> last_;
  Instant bar_due_;
};

}  // namespace gpl::gang
