#include "dev/sync_receiver.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/stat_cache.h"
#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/posix/spawn.h"

namespace gpl::dev {
namespace {

struct ReceivedOffer {
  std::string path;
  std::string replaces;  ///< contents, separated by spaces
  std::string content;
  artifact::FileState judged = {};  ///< the version that may be replaced

  std::string name() const { return path.substr(path.rfind('/') + 1); }
};

struct Response {
  std::string_view verdict;
  std::string detail = {};  ///< an error message, or the modification time of a written file
};

Response failure_response(const char* what) {
  return {verdict::failed, posix::io_error(what).message};
}

/// It follows no link, because one may lead to shared data outside the job.
posix::Fd open_parent_of(const std::string& path, bool creates) {
  constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  posix::Fd parent(::open(".", flags));
  const std::vector<std::string_view> parts = split(path, '/');
  for (std::size_t i = 0; i + 1 < parts.size() && parent.valid(); ++i) {
    const std::string part(parts[i]);
    if (creates && ::mkdirat(parent.get(), part.c_str(), 0777) != 0 && errno != EEXIST) return {};
    parent.reset(::openat(parent.get(), part.c_str(), flags));
  }
  return parent;
}

/// All members are zero if nothing is there.
struct stat status_in(const posix::Fd& parent, const std::string& name) {
  struct stat status {};
  return ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0
             ? status
             : decltype(status){};
}

bool is_as_judged(const posix::Fd& parent, const ReceivedOffer& offer) {
  return artifact::FileState::of(status_in(parent, offer.name())) == offer.judged;
}

/// Also performs the changes that need no bytes.
Response judge_offer(ReceivedOffer& offer, std::int64_t started_ns) {
  if (!lies_in_a_folder(offer.path) && !lies_in_a_folder(split_level(offer.path).rest))
    return {verdict::failed, "the path is outside the job's directory"};
  const posix::Fd parent = open_parent_of(offer.path, !offer.content.empty());
  if (!parent.valid())
    return offer.content.empty() && errno != EACCES ? Response{verdict::applied}
                                                    : failure_response("cannot open its directory");
  const std::string name = offer.name();
  const struct stat status = status_in(parent, name);
  offer.judged = artifact::FileState::of(status);
  const Result<std::string> current = content_at(parent.get(), name);
  if (!current.ok()) return {verdict::failed, current.error().message};
  // Staging another job can link to a file below the overlay, which changes its ctime.
  const bool is_staged = offer.judged.ctime_ns < started_ns ||
                         (offer.judged.mtime_ns < started_ns && status.st_nlink > 1);
  const bool is_ours =
      is_staged || std::ranges::count(split(offer.replaces, ' '), current.value()) > 0;
  if (current.value() == offer.content) return {is_ours ? verdict::applied : verdict::same};
  if (S_ISDIR(status.st_mode)) {
    (void)posix::remove_tree_at(parent.get(), name + "/__pycache__");
    if (::unlinkat(parent.get(), name.c_str(), AT_REMOVEDIR) != 0)
      return {offer.content.empty() ? verdict::applied : verdict::edited};
    offer.judged = {};
  } else if (!is_ours) {
    return {verdict::edited};
  }
  if (!offer.content.empty() && offer.content != "d") return {verdict::wanted};
  if (!is_as_judged(parent, offer)) return {verdict::stale};
  if (::unlinkat(parent.get(), name.c_str(), 0) != 0 && errno != ENOENT)
    return failure_response("cannot delete it");
  if (offer.content == "d" && ::mkdirat(parent.get(), name.c_str(), 0777) != 0)
    return failure_response("cannot create it");
  return {verdict::applied};
}

/// Consumes the offer's bytes even if they cannot be written.
Status receive_bytes(FieldReader& input, const ReceivedOffer& offer, int parent,
                     const std::string& name) {
  if (offer.content.starts_with('l'))
    return ::symlinkat(input.field().c_str(), parent, name.c_str()) == 0
               ? success()
               : posix::io_error("cannot create it");
  const mode_t mode = number_in<unsigned>(input.field()).value_or(0) & 0777U;
  const posix::Fd file(
      ::openat(parent, name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  Status written = file.valid() && ::fchmod(file.get(), mode | S_IRUSR) == 0
                       ? success()
                       : posix::io_error("cannot create it");
  while (std::size_t left = number_in<std::size_t>(input.field()).value_or(0))
    while (left > 0 && input.ok()) {
      const std::string piece = input.bytes(left);
      left -= piece.size();
      if (written.ok()) written = posix::write_all(file.get(), piece);
    }
  return written;
}

/// The file gets this machine's current time, so that make and similar tools notice it.
Response receive_file(FieldReader& input, const ReceivedOffer& offer) {
  const posix::Fd parent = open_parent_of(offer.path, true);
  const std::string partial = std::string(artifact::partial_prefix) + hex(posix::some_number());
  const Status received = receive_bytes(input, offer, parent.get(), partial);
  Response response{verdict::applied, std::to_string(posix::mtime_ns(status_in(parent, partial)))};
  if (!received.ok())
    response = {verdict::failed, received.error().message};
  else if (content_at(parent.get(), partial).value_or("") != offer.content ||
           !is_as_judged(parent, offer))
    response = {verdict::stale};
  else if (::renameat(parent.get(), partial.c_str(), parent.get(), offer.name().c_str()) != 0)
    response = failure_response("cannot replace it");
  ::unlinkat(parent.get(), partial.c_str(), 0);
  return response;
}

/// The detail is the command's output, or its error messages if it fails.
Response run_requested_command(std::string_view command, std::string_view input) {
  const std::vector<std::string_view> arguments = split(command, '\0');
  posix::ToolRun run(posix::command_here({arguments.begin(), arguments.end()}), input);
  if (run.failure() != 0)
    return {verdict::failed, posix::io_error("cannot run a command", run.failure()).message};
  const int status = run.wait_for_status();
  if (run.printed_bytes() > max_run_bytes) return {verdict::failed, "too much output"};
  return status == 0 ? Response{verdict::applied, run.out()} : Response{verdict::failed, run.err()};
}

}  // namespace

int receive_edits(std::int64_t started_ns) {
  FieldReader input(STDIN_FILENO);
  std::string output;
  const auto flush = [&] {
    return posix::write_all(STDOUT_FILENO, std::exchange(output, {})).ok();
  };
  const auto respond = [&](const Response& response) {
    append_fields(output, {response.verdict, response.detail});
  };
  append_fields(output, {sync_command});
  while (flush()) {
    const std::string request = input.field();
    if (!input.ok()) return 0;
    if (request == run_request) {
      const std::string command = input.sized_bytes();
      const std::string bytes = input.sized_bytes();
      if (!input.ok() || command.empty()) return 1;
      const Response response = run_requested_command(command, bytes);
      append_fields(output, {response.verdict, std::to_string(response.detail.size())});
      output += response.detail;
      continue;
    }
    const std::optional<std::size_t> count = number_in<std::size_t>(request);
    if (!count || *count > max_offers) return 1;
    std::vector<ReceivedOffer> wanted;
    for (std::size_t i = 0; i < *count; ++i) {
      ReceivedOffer offer{input.field(), input.field(), input.field()};
      if (!input.ok()) return 1;  // a cut offer would look like a deletion
      const Response response = judge_offer(offer, started_ns);
      respond(response);
      if (response.verdict == verdict::wanted) wanted.push_back(std::move(offer));
    }
    if (!flush()) break;
    for (const ReceivedOffer& offer : wanted) respond(receive_file(input, offer));
  }
  return 1;
}

}  // namespace gpl::dev
