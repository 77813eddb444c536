#include "gpl/auth/key.h"

#include <unistd.h>

#include <cerrno>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "commands.h"
#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/error.h"

namespace gpl::cmd {
namespace {

using auth::Key;
using auth::Role;
constexpr OptionRow key_rows[] = {
    {"force", Kind::flag, "", "Options:", "of set: take the place of another key that is there"},
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
};

constexpr const char* key_help_head =
    R"(The key of a cluster: machines that have the same one find and trust each other.

  gpl key show | ssh lab2 gpl key set       lab2 may join: gpl worker --join there
  gpl key derive client > ana.key           for ana, who submits and is no machine of the cluster

Usage: gpl key show|new|set|derive client|observer

show prints this machine's key; new makes one, as the first gpl worker does; set reads one, a
line, from standard input. derive prints a key that lets its holder do less: a client submits
jobs and looks after its own, an observer only looks.
A key is a secret, a client's too: a job runs as the user who started the worker, and can read
and change all that this user can, the cluster's own key included.
)";

constexpr std::size_t most_line_bytes = 4096;

/// The cluster and the role, which are no secret.
std::string described(const Key& key) {
  std::string cluster = "cluster " + key.fingerprint();
  switch (key.role()) {
    case Role::peer:
      return "the key of " + cluster;
    case Role::client:
      return "a client's key of " + cluster;
    case Role::observer:
      return "an observer's key of " + cluster;
  }
  return cluster;
}

std::string what_its_holder_can(Role role) {
  switch (role) {
    case Role::peer:
      return "run anything on the machines of the cluster";
    case Role::client:
      return "submit jobs to the cluster";
    case Role::observer:
      return "see the jobs and machines of the cluster";
  }
  return "";
}

int print_key(const Key& key) {
  if (::isatty(STDOUT_FILENO) != 0)
    complain("the line below is a secret: who has it can " + what_its_holder_can(key.role()));
  return print(key.text() + "\n");
}

/// This machine's own, or with a role the one that is derived from it.
Result<Key> own_key(const std::string& configuration, std::optional<Role> role) {
  const std::string path = probe::key_file_path(configuration);
  Result<std::optional<Key>> key = probe::read_key(configuration);
  if (!key.ok()) return std::move(key).error();
  if (!key.value())
    return Error{Code::not_found,
                 "this machine has no key (" + path +
                     "): `gpl key new` or the first `gpl worker` makes one, `gpl key set` takes "
                     "that of another machine"};
  if (!role) return *std::move(key).value();
  Result<Key> derived = key.value()->derive(*role);
  if (derived.ok()) return derived;
  return Error{derived.error().code, path + ": " + derived.error().message};
}

/// What was done, for a person.
Result<std::string> make(const probe::Folders& folders) {
  const std::string path = probe::key_file_path(folders.configuration);
  const Result<std::optional<Key>> present = probe::read_key(folders.configuration);
  if (!present.ok()) return present.error();
  const std::string way_out =
      ": `gpl key show` prints it. To begin anew, move that file away first";
  if (present.value())
    return Error{Code::busy, "this machine has " + described(*present.value()) + " already, in " +
                                 path + way_out};
  const Key key = Key::draw();
  Status made = probe::create_key_file(folders.configuration, key.text());
  if (made.ok()) return "made " + described(key) + " in " + path + "; next: gpl worker";
  return Error{made.error().code,
               made.error().message + (made.error().code == Code::busy ? way_out : "")};
}

/// The first line that is not empty.
Result<std::string> line_from_input() {
  std::string text;
  for (;;) {
    const std::size_t start = text.find_first_not_of(" \t\r\n");
    const bool begun = start != std::string::npos;
    if (begun && text.find('\n', start) != std::string::npos)
      return text.substr(start, text.find('\n', start) - start);
    if (text.size() > most_line_bytes)
      return Error{Code::invalid, "what comes on standard input is longer than a key"};
    char chunk[512];
    const ssize_t got = ::read(STDIN_FILENO, chunk, sizeof chunk);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return posix::io_error("cannot read standard input");
    if (got > 0) {
      text.append(chunk, static_cast<std::size_t>(got));
    } else if (begun) {
      return text.substr(start);
    } else {
      return Error{Code::invalid,
                   "no key came on standard input: gpl key show | ssh HOST gpl key set"};
    }
  }
}

/// Why the key that is there is to stay; "" when it may be replaced.
std::string reason_to_keep(const Result<std::optional<Key>>& present, const probe::Folders& folders,
                           bool force) {
  const std::string path = probe::key_file_path(folders.configuration);
  if (!force && !present.ok())
    return present.error().message + ". `gpl key set --force` takes its place";
  if (!force)
    return "this machine has another key, " + described(*present.value()) + ", in " + path +
           ": nothing was changed. `gpl key set --force` takes its place";
  const Result<std::optional<peer::Identity>> identity = peer::read_identity(folders.state);
  if (!identity.ok()) return identity.error().message;
  if (identity.value())
    return "this machine is a peer of cluster " + peer::short_name(identity.value()->cluster) +
           ", which its key is for: `gpl leave` first";
  return "";
}

/// What was done, for a person.
Result<std::string> set(const probe::Folders& folders, bool force) {
  if (::isatty(STDIN_FILENO) != 0)
    complain("paste the line that `gpl key show` prints on a machine of the cluster, then Enter");
  const Result<std::string> line = line_from_input();
  if (!line.ok()) return line.error();
  const Result<Key> key = Key::parse(line.value());
  if (!key.ok()) return key.error();
  const Result<std::optional<Key>> present = probe::read_key(folders.configuration);
  const bool there = !present.ok() || present.value();
  if (present.ok() && present.value() == key.value())
    return "this machine has " + described(key.value()) + " already";
  if (there)
    if (const std::string reason = reason_to_keep(present, folders, force); !reason.empty())
      return Error{Code::busy, reason};
  const std::string text = key.value().text();
  const Status written = there ? probe::replace_key_file(folders.configuration, text)
                               : probe::create_key_file(folders.configuration, text);
  if (!written.ok()) return written.error();
  return "this machine has " + described(key.value()) +
         " now; next: " + (key.value().role() == Role::peer ? "gpl worker --join" : "gpl status");
}

std::optional<Role> derived_role(const std::string& word) {
  for (const Role role : {Role::client, Role::observer})
    if (name_of(role) == word) return role;
  return std::nullopt;
}

/// "" when the words make sense. A word that nobody expects is not repeated: it may be a key.
std::string key_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  if (words.empty()) return "which: show, new, set or derive?";
  const std::string& what = words.front();
  if (what == "rotate" || what == "revoke")
    return "'" + what + "' comes with a later version of gpl";
  if (what != "show" && what != "new" && what != "set" && what != "derive")
    return "its first word is none of show, new, set and derive";
  if (options.has("force") && what != "set") return "--force is of set";
  if (what == "derive") {
    if (words.size() != 2 || !derived_role(words[1]))
      return "derive for which role? client or observer";
    return "";
  }
  if (what == "set" && words.size() > 1)
    return "set reads the key from standard input: a command's words can be seen by others";
  return words.size() > 1 ? what + " takes no words" : "";
}

int do_key(Call& call) {
  const std::string& what = call.options.rest.front();
  const auto failed = [](const Error& error) {
    complain("key: " + error.message);
    return 1;
  };
  const Result<probe::Folders> folders = own_folders();
  if (!folders.ok()) return failed(folders.error());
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
                             .summary = "show, make, take over and derive the cluster's key",
                             .run = do_key,
                             .options = key_rows,
                             .help = key_help_head,
                             .takes = Takes::key_word,
                             .fault = key_fault};

}  // namespace gpl::cmd
