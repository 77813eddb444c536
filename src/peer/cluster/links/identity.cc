#include "gpl/peer/identity.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"
#include "gpl/posix/record.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_identity_bytes = 4096;
/// Form 2 differs from 1 only in its number, with which earlier releases refuse to start.
constexpr std::int64_t identity_form = 2;

std::string folder_of(const std::string& state) { return state + "/peer"; }
std::string identity_file(const std::string& state) { return folder_of(state) + "/identity"; }

/// Code::invalid: `damaged` says what to do then.
Result<posix::Record> read_record(const std::string& path, const Error& damaged) {
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, most_identity_bytes);
  if (!bytes.ok()) return bytes.error();
  Result<posix::Record> record = posix::Record::decode(bytes.value());
  const std::int64_t form = record.ok() ? record.value().number("form") : 0;
  if (form > identity_form)
    return Error{Code::unsupported,
                 path + " was written by a newer version of gpl. Run that version"};
  if (form < 1) return damaged;
  return record;
}

Error copy_error(const std::string& state) {
  return {Code::busy,
          state +
              " is a copy of another peer's state directory. Using both could run jobs "
              "twice. To join as a new peer, move the copy away and run 'gpl worker "
              "--join'. If it is a restored backup, or the original is permanently gone, remove " +
              folder_of(state) + "/inode and start again"};
}

bool is_restore_pending(const std::string& state) {
  return !posix::exists_at(AT_FDCWD, folder_of(state) + "/inode").value_or(true);
}

std::optional<Instant> read_restore_time(const std::string& state) {
  if (is_restore_pending(state)) return posix::wall_clock();
  const auto time_ms = number_in<std::int64_t>(
      posix::read_file_at(AT_FDCWD, folder_of(state) + "/restored", most_identity_bytes)
          .value_or(""));
  return time_ms ? std::optional(Instant{*time_ms}) : std::nullopt;
}

/// A peer starts on a full disk too. It then warns only until its next start.
void record_restore_time(const std::string& state) {
  if (const Result<posix::Fd> directory = posix::open_folder(folder_of(state)); directory.ok())
    static_cast<void>(posix::replace_file_at(directory.value().get(), "restored",
                                             std::to_string(posix::wall_clock().since_epoch_ms),
                                             posix::Durability::synced));
}

}  // namespace

bool was_restored_lately(const Identity& identity) {
  constexpr Duration day = seconds(86'400);
  return identity.restored_at && posix::wall_clock() - *identity.restored_at < day;
}

Result<std::optional<Identity>> read_identity(const std::string& state) {
  const std::string path = identity_file(state);
  const Error damaged{Code::invalid,
                      path +
                          " is damaged, so this peer's identity is unknown. Restore the file from "
                          "a backup, or move the state directory away to start as a new peer"};
  const Result<posix::Record> record = read_record(path, damaged);
  if (!record.ok() && record.error().code == Code::not_found) return std::optional<Identity>();
  if (!record.ok()) return record.error();
  const std::int64_t peer = record.value().number("peer");
  Identity identity;
  identity.peer = PeerId{static_cast<std::uint64_t>(peer)};
  identity.cluster = number_of_hex(record.value().get("cluster"));
  identity.name = record.value().get("name");
  identity.restored_at = read_restore_time(state);
  if (peer <= 0 || identity.cluster == 0) return damaged;
  return std::optional(std::move(identity));
}

Result<PeerId> draw_peer_id() {
  const Result<std::uint64_t> drawn = posix::drawn_number();
  if (!drawn.ok()) return drawn.error();
  return PeerId{drawn.value() >> 1 | 1};  // 63 bits, and never 0
}

Result<Identity> make_identity(const std::string& state, std::optional<std::uint64_t> cluster,
                               std::optional<PeerId> enrolled_id) {
  const std::string path = identity_file(state);
  const Result<bool> there = posix::exists_at(AT_FDCWD, path);
  if (!there.ok()) return there.error();
  if (there.value()) return Error{Code::busy, path + " already exists"};
  const Result<PeerId> peer = enrolled_id ? Result(*enrolled_id) : draw_peer_id();
  const Result<std::uint64_t> founded = posix::drawn_number();
  if (!peer.ok() || !founded.ok()) return peer.ok() ? founded.error() : peer.error();
  const Identity identity{peer.value(), cluster.value_or(founded.value()), probe::host_name()};
  posix::Record record;
  record.add("form", identity_form);
  record.add("peer", static_cast<std::int64_t>(identity.peer.value));
  record.add("cluster", hex(identity.cluster));
  record.add("name", identity.name);
  if (Status made = posix::make_folders(folder_of(state), 0700); !made.ok()) return made.error();
  const Result<posix::Fd> folder = posix::open_folder(folder_of(state));
  if (!folder.ok()) return folder.error();
  // The folder itself must survive a power loss, not only what is in it.
  const Result<posix::Fd> above = posix::open_folder(state);
  if (!above.ok()) return above.error();
  if (!posix::sync_file(above.value().get())) return posix::io_error("cannot sync " + state);
  const Status written = posix::replace_file_at(folder.value().get(), "identity", record.encode(),
                                                posix::Durability::synced);
  if (!written.ok()) return written.error();
  return identity;
}

void lock_out_earlier_releases(const std::string& state) {
  const Result<posix::Record> found = read_record(identity_file(state), {Code::invalid, ""});
  const Result<posix::Fd> directory = posix::open_folder(folder_of(state));
  if (!found.ok() || !directory.ok() || found.value().number("form") == identity_form) return;
  posix::Record record;
  record.add("form", identity_form);
  for (const auto& [key, value] : found.value().pairs())
    if (key != "form") record.add(key, value);
  // A peer starts on a full disk too. The next start tries again.
  static_cast<void>(posix::replace_file_at(directory.value().get(), "identity", record.encode(),
                                           posix::Durability::synced));
}

Status check_not_copied(const std::string& state, bool is_new) {
  if (!is_new && is_restore_pending(state)) record_restore_time(state);
  const std::string path = folder_of(state) + "/inode";
  const posix::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  struct stat status;
  if (!file.valid() || ::fstat(file.get(), &status) != 0)
    return posix::io_error("cannot open " + path);
  const Result<std::string> text = posix::read_file_at(AT_FDCWD, path, most_identity_bytes);
  if (!text.ok()) return text.error();
  if (text.value().starts_with("any")) return success();
  const std::uint64_t named = is_new ? 0 : number_of_hex(text.value());
  if (named == status.st_ino) return success();
  if (named != 0) return copy_error(state);
  if (::ftruncate(file.get(), 0) != 0) return posix::io_error("cannot write " + path);
  // A peer starts on a full disk too: then the file stays empty until the next start.
  static_cast<void>(posix::write_all(file.get(), hex(status.st_ino)));
  return success();
}

std::optional<Error> find_copy_error(const std::string& state) {
  const std::string path = folder_of(state) + "/inode";
  const std::string text = posix::read_file_at(AT_FDCWD, path, most_identity_bytes).value_or("");
  const std::uint64_t named = text.starts_with("any") ? 0 : number_of_hex(text);
  struct stat status;
  if (named == 0 || ::stat(path.c_str(), &status) != 0 || named == status.st_ino ||
      !read_identity(state).value_or(std::nullopt))
    return std::nullopt;
  return copy_error(state);
}

Result<auth::KeyPair> static_key(const std::string& state) {
  const std::string path = folder_of(state) + "/static.key";
  const Error damaged{
      Code::invalid,
      path +
          " is damaged. Restore the file from a backup, or remove it to generate a new key. With a "
          "new key, the secrets stored here for queued jobs are lost"};
  const Result<posix::Record> found = read_record(path, damaged);
  if (found.ok()) {
    const auto secret = auth::key_in_hex(found.value().get("secret"));
    return secret ? Result(auth::key_pair_of(*secret)) : damaged;
  }
  if (found.error().code != Code::not_found) return found.error();
  const auth::KeyPair pair = auth::draw_key_pair();
  posix::Record record;
  record.add("form", identity_form);
  record.add("secret", auth::hex_of(pair.secret));
  const Result<posix::Fd> folder = posix::open_folder(folder_of(state));
  if (!folder.ok()) return folder.error();
  const Status written = posix::replace_file_at(folder.value().get(), "static.key", record.encode(),
                                                posix::Durability::synced);
  if (!written.ok()) return written.error();
  return pair;
}

Result<Roster> read_roster(const std::string& state) {
  const std::string path = folder_of(state) + "/roster";
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, wire::frame_limit_bytes);
  if (!bytes.ok()) return bytes.error().code == Code::not_found ? Result(Roster()) : bytes.error();
  if (std::optional<Roster> roster = wire::decode_roster(bytes.value())) return *std::move(roster);
  return Error{Code::invalid, path +
                                  " is damaged, so the cluster's members are unknown. Copy "
                                  "that file from another machine of the cluster"};
}

Status write_roster(const std::string& state, const Roster& roster) {
  const Result<posix::Fd> folder = posix::open_folder(folder_of(state));
  if (!folder.ok()) return folder.error();
  return posix::replace_file_at(folder.value().get(), "roster",
                                wire::encode(wire::LinkMessage(wire::RosterIs{roster})),
                                posix::Durability::synced);
}

static const char* file_of(Epoch which) { return which == Epoch::known ? "epoch" : "joined-epoch"; }

std::uint64_t read_epoch(const std::string& state, Epoch which) {
  const Result<std::string> text =
      posix::read_file_at(AT_FDCWD, folder_of(state) + "/" + file_of(which), most_identity_bytes);
  return text.ok() ? number_in<std::uint64_t>(text.value()).value_or(0) : 0;
}

Status write_epoch(const std::string& state, std::uint64_t epoch, Epoch which) {
  const Result<posix::Fd> folder = posix::open_folder(folder_of(state));
  if (!folder.ok()) return folder.error();
  return posix::replace_file_at(folder.value().get(), file_of(which), std::to_string(epoch),
                                posix::Durability::synced);
}

std::string short_name(std::uint64_t cluster) { return hex(cluster).substr(0, 4); }

bool is_draining(const std::string& state) {
  return ::access((folder_of(state) + "/draining").c_str(), F_OK) == 0;
}

Status set_draining(const std::string& state, bool draining) {
  const Result<posix::Fd> folder = posix::open_folder(folder_of(state));
  if (!folder.ok()) return folder.error();
  const int at = folder.value().get();
  if (draining) return posix::replace_file_at(at, "draining", "", posix::Durability::synced);
  if ((::unlinkat(at, "draining", 0) != 0 && errno != ENOENT) || !posix::sync_file(at))
    return posix::io_error("cannot remove " + folder_of(state) + "/draining");
  return success();
}

}  // namespace gpl::peer
