#include "gpl/helper/request.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <climits>
#include <span>

#include "gpl/config/system_worker.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/posix/this_process.h"

namespace gpl::helper {
namespace {

using Words = std::vector<std::string>;

constexpr std::array<std::string_view, 3> mount_verbs = {"read-only", "writable", "overlay"};
constexpr std::size_t max_owner_bytes = 256;

bool is_absolute(std::string_view path) { return path.starts_with('/') && path.size() < PATH_MAX; }

bool is_plain_path(std::string_view path) {
  return is_absolute(path) &&
         std::ranges::none_of(split(path.substr(1), '/'), [](std::string_view name) {
           return name.empty() || name == "." || name == "..";
         });
}

bool is_state_path(std::string_view path) {
  TextCursor cursor(path);
  return is_plain_path(path) && cursor.take(config::system_home) && cursor.take("/");
}

bool is_numbered(std::string_view word, std::string_view prefix) {
  TextCursor cursor(word);
  return cursor.take(prefix) && number_in<unsigned>(cursor.rest());
}

std::optional<Request> decode_open(const Words& words) {
  if (words[2].size() > max_owner_bytes) return std::nullopt;
  Open open{words[1], words[2], {}, {}};
  for (const std::string& node : std::span(words).subspan(3)) {
    if (is_numbered(node, "/dev/nvidia") && open.hidden_renders.empty())
      open.hidden_nvidia.push_back(node);
    else if (is_numbered(node, "renderD"))
      open.hidden_renders.push_back(node);
    else
      return std::nullopt;
  }
  return open;
}

std::optional<Request> decode_graft(const Words& words) {
  Graft graft{words[2], words[3], words[1] == "always", {words.begin() + 4, words.end()}};
  if ((!graft.hides_target && words[1] != "if-missing") || !is_state_path(graft.source) ||
      !is_plain_path(graft.target) || !std::ranges::all_of(graft.kept, is_absolute))
    return std::nullopt;
  return Start{Role::guard, std::move(graft)};
}

}  // namespace

std::string encode_request(const Request& request) {
  const Words words = std::visit(
      Overloaded{[](const Open& open) {
                   Words all = {"open", open.build, open.owner};
                   all.insert(all.end(), open.hidden_nvidia.begin(), open.hidden_nvidia.end());
                   all.insert(all.end(), open.hidden_renders.begin(), open.hidden_renders.end());
                   return all;
                 },
                 [](const Mount& mount) {
                   return Words{std::string(mount_verbs.at(static_cast<std::size_t>(mount.kind))),
                                mount.path, mount.source};
                 },
                 [](const Unmount& unmount) { return Words{"unmount", unmount.path}; },
                 [](const Start& start) {
                   Words all = {start.role == Role::guard ? "guard" : "errand"};
                   if (const std::optional<Graft>& graft = start.graft) {
                     all.insert(all.end(), {graft->hides_target ? "always" : "if-missing",
                                            graft->source, graft->target});
                     all.insert(all.end(), graft->kept.begin(), graft->kept.end());
                   }
                   return all;
                 }},
      request);
  return joined(words, std::string_view("\0", 1)) + '\0';
}

std::optional<Request> decode_request(std::string_view packet) {
  if (packet.size() > max_request_bytes || !packet.ends_with('\0')) return std::nullopt;
  const std::vector<std::string_view> parts = split(packet.substr(0, packet.size() - 1), '\0');
  const Words words(parts.begin(), parts.end());
  if (words == Words{"guard"}) return Start{Role::guard};
  if (words == Words{"errand"}) return Start{Role::errand};
  if (words.size() >= 4 && words[0] == "guard") return decode_graft(words);
  if (words.size() == 2 && words[0] == "unmount" && is_state_path(words[1]))
    return Unmount{words[1]};
  if (words.size() >= 3 && words[0] == "open") return decode_open(words);
  if (words.size() != 3 || !is_state_path(words[1]) || !is_state_path(words[2]))
    return std::nullopt;
  const auto* verb = std::ranges::find(mount_verbs, words[0]);
  if (verb == mount_verbs.end()) return std::nullopt;
  return Mount{static_cast<Mount::Kind>(verb - mount_verbs.begin()), words[1], words[2]};
}

std::string encode_response(const Result<pid_t>& response) {
  return response.ok() ? "+" + std::to_string(response.value())
                       : "-" + response.error().message.substr(0, max_request_bytes / 2);
}

Result<pid_t> decode_response(std::string_view packet) {
  TextCursor cursor(packet);
  if (cursor.take("-")) return Error{Code::unsupported, std::string(cursor.rest())};
  if (const auto number = cursor.take("+") ? number_in<pid_t>(cursor.rest()) : std::nullopt)
    return *number;
  return Error{Code::busy, "the root helper has exited"};
}

std::string own_build() {
  struct stat program = {};
  ::stat(posix::own_program().c_str(), &program);
  return GPL_VERSION "+" + std::to_string(program.st_size);
}

}  // namespace gpl::helper
