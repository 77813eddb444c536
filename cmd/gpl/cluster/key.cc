#include "gpl/auth/key.h"

#include <unistd.h>

#include <cerrno>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/key_rotation.h"
#include "commands.h"
#include "gpl/config/key_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/error.h"
#include "gpl/startup/enrolment.h"

namespace gpl::cmd {
namespace {

using auth::Key;
using auth::Role;
constexpr OptionRow key_rows[] = {
    {"force", Kind::flag, "", "Options:", "with set: overwrite a different or damaged key"},
    {"quiet", Kind::flag, "", "Options:", "suppress gpl's own messages, except errors"},
    peers_row,
};

constexpr const char* key_help_head =
    R"(Manage the cluster key, which machines use to find and authenticate each other.

  gpl key show | ssh lab2 gpl key set   let lab2 run 'gpl worker --join'
  gpl key derive client > ana.key       let ana submit jobs without joining
  gpl key set < ana.key                 install that key on ana's machine

Usage: gpl key show|new|set|rotate
       gpl key derive client|observer

  show             print this machine's key
  new              create a key (the first 'gpl worker' does this for you)
  set              read a key from standard input and install it
  derive client    print a key that can submit jobs and manage its own jobs
  derive observer  print a key that can only view jobs and machines
  rotate           retire this key and its derived keys, without stopping jobs.
                   Connected machines stay; everyone else needs a ticket

Give client keys only to people you trust: their jobs can read the cluster key.
Except under the system worker, a job runs as the user who started the worker,
and can read and change all of that user's files. For access that you can
revoke, use 'gpl invite'.
)";

constexpr std::size_t most_line_bytes = 4096;

/// The cluster and the role, which are no secret.
std::string described(const Key& key) {
  // The fingerprint is not the cluster's ID, which gpl status shows: a key exists before its
  // cluster.
  std::string fingerprint = "(fingerprint " + key.fingerprint() + ")";
  switch (key.role()) {
    case Role::peer:
      return "a cluster key " + fingerprint;
    case Role::client:
      return "a client key " + fingerprint;
    case Role::observer:
      return "an observer key " + fingerprint;
    case Role::member:
      break;
  }
  return fingerprint;
}

std::string what_its_holder_can(Role role) {
  switch (role) {
    case Role::peer:
      return "run anything on the machines of the cluster";
    case Role::client:
      return "submit jobs to the cluster";
    case Role::observer:
      return "see the jobs and machines of the cluster";
    case Role::member:
      break;
  }
  return "";
}

int print_key(const Key& key) {
  if (::isatty(STDOUT_FILENO) != 0)
    complain("keep the line below secret: anyone who has it can " +
             what_its_holder_can(key.role()));
  return print_result("key", key.text() + "\n");
}

/// This machine's own, or with a role the one that is derived from it.
Result<Key> own_key(const std::string& configuration, std::optional<Role> role) {
  const std::string path = config::key_file_path(configuration);
  Result<std::optional<Key>> key = config::read_key(configuration);
  if (!key.ok()) return std::move(key).error();
  if (!key.value())
    return Error{Code::not_found, "this machine has no key (" + path +
                                      "). Run 'gpl key set' to install the key of an existing "
                                      "cluster, or 'gpl key new' to create one"};
  if (!role) return *std::move(key).value();
  Result<Key> derived = key.value()->derive(*role);
  if (derived.ok()) return derived;
  return Error{derived.error().code, path + ": " + derived.error().message};
}

/// What was done, for a person.
Result<std::string> make(const config::Folders& folders) {
  const std::string path = config::key_file_path(folders.configuration);
  const Result<std::optional<Key>> present = config::read_key(folders.configuration);
  if (!present.ok()) return present.error();
  const std::string way_out =
      ". Run 'gpl key show' to print it. To create a new key, move that file away first";
  if (present.value())
    return Error{Code::busy, "this machine already has " + described(*present.value()) + " in " +
                                 path + way_out};
  const Key key = Key::draw();
  Status made = config::create_key_file(folders.configuration, key.text());
  if (made.ok()) return "created " + described(key) + " in " + path + ". Next, run 'gpl worker'";
  return Error{made.error().code,
               made.error().message + (made.error().code == Code::busy ? way_out : "")};
}

/// The first line that is not empty.
Result<std::string> line_from_input() {
  std::string bytes;
  for (;;) {
    // A read may end in the middle of a UTF-16 character.
    const Result<std::string> decoded = decode_text(bytes);
    const std::string text = decoded.ok() ? decoded.value() : "";
    const std::size_t start = text.find_first_not_of(" \t\r\n");
    const bool begun = start != std::string::npos;
    if (begun && text.find('\n', start) != std::string::npos)
      return text.substr(start, text.find('\n', start) - start);
    if (bytes.size() > most_line_bytes)
      return Error{Code::invalid, "standard input is too long to be a key"};
    char chunk[512];
    const ssize_t got = ::read(STDIN_FILENO, chunk, sizeof chunk);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return posix::io_error("cannot read standard input");
    if (got > 0) {
      bytes.append(chunk, static_cast<std::size_t>(got));
    } else if (!decoded.ok()) {
      return Error{Code::invalid, "standard input " + decoded.error().message};
    } else if (begun) {
      return text.substr(start);
    } else {
      return Error{
          Code::invalid,
          "no key on standard input. To copy a key, run: gpl key show | ssh HOST gpl key set"};
    }
  }
}

/// Why the key that is there is to stay; "" when it may be replaced.
std::string reason_to_keep(const Result<std::optional<Key>>& present,
                           const config::Folders& folders, bool force) {
  const std::string path = config::key_file_path(folders.configuration);
  if (!force && !present.ok())
    return present.error().message + ". Run 'gpl key set --force' to overwrite it";
  if (!force)
    return "this machine already has a different key in " + path + " (" +
           described(*present.value()) +
           "). Nothing was changed. Run 'gpl key set --force' to overwrite it";
  const Result<std::optional<peer::Identity>> identity = peer::read_identity(folders.state);
  if (!identity.ok()) return identity.error().message;
  if (identity.value() && !config::is_private_queue(folders.state))
    return "cannot replace the key while this machine is a member of cluster " +
           peer::short_name(identity.value()->cluster) +
           ". Run 'gpl leave' first, which deletes the job data stored here";
  return "";
}

/// What was done, for a person.
Result<std::string> set(const config::Folders& folders, bool force) {
  if (::isatty(STDIN_FILENO) != 0)
    complain("paste the output of 'gpl key show' from a machine in the cluster, then press Enter");
  const Result<std::string> line = line_from_input();
  if (!line.ok()) return line.error();
  const Result<Key> key = Key::parse(line.value());
  if (!key.ok()) return key.error();
  const Result<std::optional<Key>> present = config::read_key(folders.configuration);
  const bool there = !present.ok() || present.value();
  if (present.ok() && present.value() == key.value())
    return "this machine already has " + described(key.value());
  if (there)
    if (const std::string reason = reason_to_keep(present, folders, force); !reason.empty())
      return Error{Code::busy, reason};
  const std::string text = key.value().text();
  const Status written = there ? config::replace_key_file(folders.configuration, text)
                               : config::create_key_file(folders.configuration, text);
  if (!written.ok()) return written.error();
  return "installed " + described(key.value()) + ". Next, run " +
         (key.value().role() == Role::peer ? "'gpl worker --join --detach'" : "'gpl status'");
}

std::optional<Role> derived_role(const std::string& word) {
  for (const Role role : {Role::client, Role::observer})
    if (name_of(role) == word) return role;
  return std::nullopt;
}

/// "" when the words make sense. A word that nobody expects is not repeated: it may be a key.
std::string key_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  if (words.empty()) return "missing subcommand: expected show, new, set, derive or rotate";
  const std::string& what = words.front();
  if (what == "revoke")
    return "use 'gpl revoke NAME' for a member, or 'gpl key rotate' for the shared key";
  if (what != "show" && what != "new" && what != "set" && what != "derive" && what != "rotate")
    return "unknown subcommand: expected show, new, set, derive or rotate";
  if (options.has("peers") && what != "rotate") return "--peers applies only to 'gpl key rotate'";
  if (options.has("force") && what != "set") return "--force applies only to 'gpl key set'";
  if (what == "derive") {
    if (words.size() != 2 || !derived_role(words[1]))
      return "derive needs one role: client or observer";
    return "";
  }
  if (what == "set" && words.size() > 1)
    return "set reads the key from standard input, because other users can see command-line "
           "arguments";
  return words.size() > 1 ? what + " takes no arguments" : "";
}

Status check_shared_key_applies(const std::string& action, const config::Folders& folders) {
  if (peer::read_roster(folders.state).value_or({}).key_retired_at)
    return Error{
        Code::denied,
        "this cluster's shared key was retired. Add people and machines with 'gpl invite NAME'"};
  const bool has_key = config::read_key(folders.configuration).value_or(std::nullopt).has_value();
  if (config::read_membership(folders.state).value_or(std::nullopt) &&
      (action == "set" || !has_key))
    return Error{Code::denied,
                 "this device has joined its cluster with a ticket, and uses no shared key. Add "
                 "others with 'gpl invite NAME', or run 'gpl leave' to switch to a key"};
  return success();
}

int do_key(Call& call) {
  const std::string& what = call.options.rest.front();
  const auto failed = [](const Error& error) {
    complain("key: " + error.message);
    report_failure(error);
    return 1;
  };
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return failed(folders.error());
  if (what == "rotate") return rotate_shared_key(call, folders.value());
  if (const Status usable = check_shared_key_applies(what, folders.value()); !usable.ok())
    return failed(usable.error());
  // Easily typed in place of `sudo -u gpl gpl key`, and a new key redirects this user's commands.
  if (config::uses_system_worker(folders.value()) &&
      !config::is_system_state(folders.value().state))
    call.voice.say(
        "this command applies to your own key, which takes precedence over the system worker; for "
        "the system worker's key, run 'sudo -u gpl gpl key " +
        joined(call.options.rest, " ") + "'");
  if (what == "new" || what == "set") {
    const Result<std::string> done =
        what == "new" ? make(folders.value()) : set(folders.value(), call.options.has("force"));
    if (!done.ok()) return failed(done.error());
    call.voice.say(done.value());
    return 0;
  }
  const std::optional<Role> role = derived_role(call.options.rest.back());
  const Result<Key> key = own_key(folders.value().configuration, role);
  return key.ok() ? print_key(key.value()) : failed(key.error());
}

}  // namespace

const Command key_command = {.name = "key",
                             .summary = "manage the keys that give access to a cluster",
                             .run = do_key,
                             .options = key_rows,
                             .help = key_help_head,
                             .takes = Takes::key_word,
                             .fault = key_fault};

}  // namespace gpl::cmd
