#include "gpl/attempt/device_ledger.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/record.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {
namespace {

constexpr std::string_view other_places = "another process that is assigning devices to a job";
constexpr std::size_t max_hold_bytes = 4096;
constexpr std::string_view ledger_prefix = "gpl-devices.";
constexpr int ledger_flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

Error not_accounted(const std::string& why) {
  return Error{Code::denied, "cannot track device reservations: " + why};
}

/// Everybody can make a folder in it, and nobody can take another's away: but its owner, root.
Result<posix::Fd> open_lock_folder(const std::string& path) {
  posix::Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return posix::io_error("cannot open " + path);
  struct stat status;
  if (::fstat(fd.get(), &status) != 0) return posix::io_error("cannot stat " + path);
  // Root of the machine shows as the overflow uid in a container of another user's.
  constexpr uid_t unmapped = 65534;
  const uid_t owner = status.st_uid;
  if ((status.st_mode & 01777U) != 01777U)
    return Error{Code::denied, path + " must be writable by all users and sticky (mode 1777)"};
  if (owner != 0 && owner != unmapped && owner != ::geteuid())
    return Error{Code::denied, path + " belongs to another user (uid " + std::to_string(owner) +
                                   "), who could remove other users' reservations"};
  return fd;
}

std::string folder_name(const Accelerator& device) {
  std::string name = device.uuid.empty() ? device.id : device.uuid;
  std::replace(name.begin(), name.end(), '/', '-');
  return name + ".d";
}

std::string lenders_folder(const std::string& host) { return "host-" + hex_of_bytes(host); }

Result<posix::Fd> open_holds_folder(int own, const std::string& name) {
  (void)::mkdirat(own, name.c_str(), 0755);
  posix::Fd folder(::openat(own, name.c_str(), ledger_flags));
  if (!folder.valid() || ::fchmod(folder.get(), 0755) != 0)
    return posix::io_error("cannot create the lock directory of a device");
  return folder;
}

/// Those that are not hidden and `begin` with this; none of what cannot be read.
std::vector<std::string> names_with(int folder, std::string_view begin) {
  Result<std::vector<std::string>> names = posix::names_in(folder);
  if (!names.ok()) return {};
  std::erase_if(names.value(), [&](const std::string& name) {
    return name.starts_with('.') || !name.starts_with(begin);
  });
  return std::move(names).value();
}

std::optional<Instant> instant_of(const posix::Record& record, std::string_view key) {
  const std::int64_t ms = record.number(key);
  return ms > 0 ? std::optional<Instant>(Instant{ms}) : std::nullopt;
}

// Another user may have written it: one short line, whatever it is.
std::string holder_of(const posix::Record& record) {
  constexpr std::size_t longest = 120;
  std::string holder(record.get("holder").substr(0, longest));
  for (char& c : holder) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte >= 0x7f) c = '?';
  }
  return holder.empty() ? "another process" : holder;
}

// From the locked file itself: its name may be another's by now.
std::string read_hold_file(int file) {
  std::string bytes(max_hold_bytes, '\0');
  const ssize_t got = ::pread(file, bytes.data(), bytes.size(), 0);
  bytes.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
  return bytes;
}

// What cannot be read is a hold of the whole device all the same: somebody has it locked.
DeviceHold decode_hold(const std::string& bytes, const Accelerator& device) {
  const Result<posix::Record> record = posix::Record::decode(bytes);
  DeviceHold hold;
  hold.kind = device.kind;
  hold.index = device.index;
  hold.holder = "another process";
  if (!record.ok() || record.value().get("holder").empty()) return hold;
  hold.slice = record.value().get("slice");
  hold.holder = holder_of(record.value());
  hold.since = instant_of(record.value(), "since_ms");
  hold.ends_by = instant_of(record.value(), "ends_by_ms");
  const std::int64_t shared = record.value().number("shared_memory_bytes");
  if (shared > 0) hold.shared_memory_bytes = static_cast<std::uint64_t>(shared);
  return hold;
}

// Nothing for a file that nobody has locked, and for what is no file.
posix::Fd open_hold(int folder, const std::string& name) {
  // Never O_CREAT: the kernel refuses it on another user's file here (fs.protected_regular).
  posix::Fd file(::openat(folder, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  struct stat status;
  if (!file.valid() || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) return {};
  if (posix::is_write_locked(file.get())) return file;
  ::unlinkat(folder, name.c_str(), 0);  // works for who may: its owner, root
  return {};
}

uid_t owner_of(int file) {
  struct stat status;
  return ::fstat(file, &status) == 0 ? status.st_uid : ::geteuid();
}

/// Identifies who has taken a hold, in a size that fits the file.
std::string_view hold_origin(std::string_view keeper) {
  if (keeper.empty()) return "local";
  return keeper.substr(keeper.size() - std::min(keeper.size(), max_hold_bytes / 4));
}

/// Adds the origin to the holder's name. Returns false if the hold may be one of `keeper`, as is
/// any of this user without an origin.
bool name_foreign_hold(const std::string& bytes, uid_t user, std::string_view keeper,
                       DeviceHold& hold) {
  const Result<posix::Record> record = posix::Record::decode(bytes);
  const std::string_view origin = record.ok() ? record.value().get("origin") : std::string_view();
  if (user == ::geteuid() && (origin.empty() || origin == hold_origin(keeper))) return false;
  if (origin == hold_origin({}))
    hold.holder.insert(0, "local ");
  else
    hold.holder += " of " + probe::user_name(user) + " in another cluster";
  return true;
}

bool is_claim_record(const std::string& bytes) {
  const Result<posix::Record> record = posix::Record::decode(bytes);
  return record.ok() && record.value().number("claim") == 1;
}

/// Returns nothing if the claim has lapsed, as that of a stopped worker does.
std::optional<Instant> claim_renewed_at(int file) {
  constexpr std::int64_t max_age_ms = 15'000;
  struct stat status;
  if (::fstat(file, &status) != 0) return std::nullopt;
  const std::int64_t renewed_ms = posix::mtime_ns(status) / 1'000'000;
  if (std::abs(posix::wall_clock().since_epoch_ms - renewed_ms) > max_age_ms) return std::nullopt;
  return Instant{renewed_ms};
}

std::string encode_hold(const DeviceHold& hold, std::string_view keeper, bool is_claim = false) {
  posix::Record record;
  if (is_claim) record.add("claim", std::int64_t{1});
  record.add("holder", hold.holder);
  record.add("slice", hold.slice);
  if (hold.since) record.add("since_ms", hold.since->since_epoch_ms);
  if (hold.ends_by) record.add("ends_by_ms", hold.ends_by->since_epoch_ms);
  if (hold.shared_memory_bytes) {
    record.add("shared_memory_bytes", static_cast<std::int64_t>(*hold.shared_memory_bytes));
  }
  record.add("origin", std::string(hold_origin(keeper)));
  return record.encode();
}

// Locked before it gets its name: a file that can be seen unlocked is taken for a leftover.
Result<posix::Fd> write_hold(int folder, const DeviceHold& hold, std::string_view keeper,
                             bool is_claim = false) {
  static std::atomic<int> made = 0;
  // Not a name that an earlier process of this number can have left.
  const std::int64_t since_ms = hold.since ? hold.since->since_epoch_ms : 0;
  const std::string name =
      std::to_string(::getpid()) + "-" + std::to_string(since_ms) + "-" + std::to_string(++made);
  const std::string hidden = ".new-" + name;
  ::unlinkat(folder, hidden.c_str(), 0);
  posix::Fd file(
      ::openat(folder, hidden.c_str(), O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!file.valid()) return posix::io_error("cannot create a device lock file");
  // systemd-tmpfiles does not age a file that has the sticky bit. BSD systems may refuse the bit.
  // With flock(2), any reader could hold a device in another user's name.
  if (!posix::try_write_lock(file.get()) ||
      (::fchmod(file.get(), 01644) != 0 && ::fchmod(file.get(), 0644) != 0)) {
    return posix::io_error("cannot lock a device lock file");
  }
  if (Status written = posix::write_all(file.get(), encode_hold(hold, keeper, is_claim));
      !written.ok()) {
    ::unlinkat(folder, hidden.c_str(), 0);
    return Error{written.error().code, "device lock file: " + written.error().message};
  }
  if (::renameat(folder, hidden.c_str(), folder, name.c_str()) != 0) {
    return posix::io_error("cannot rename a device lock file");
  }
  return file;
}

}  // namespace

Result<DeviceLedger> DeviceLedger::open(const std::vector<std::string>& lock_folders) {
  std::vector<LockFolder> usable;
  std::string why;
  for (const std::string& path : lock_folders) {
    Result<posix::Fd> folder = open_lock_folder(path);
    if (folder.ok()) {
      usable.push_back({path, std::move(folder).value()});
    } else {
      why += (why.empty() ? "" : "; ") + folder.error().message;
    }
  }
  if (usable.empty()) return not_accounted(why);
  return DeviceLedger(std::move(usable));
}

/// Its name says nothing: another user could have taken any that says whose it is.
Result<posix::Fd> DeviceLedger::own_folder() const {
  const LockFolder& in = lock_folders_.front();
  for (const std::string& name : names_with(in.folder.get(), ledger_prefix)) {
    posix::Fd folder(::openat(in.folder.get(), name.c_str(), ledger_flags));
    struct stat status;
    const bool is_own = folder.valid() && ::fstat(folder.get(), &status) == 0 &&
                        status.st_uid == ::geteuid() && (status.st_mode & 0777U) == 0755;
    if (is_own) return folder;
  }
  std::string path = in.path + "/" + std::string(ledger_prefix) + "XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    return not_accounted(posix::io_error("cannot create " + path).message);
  posix::Fd folder(::open(path.c_str(), ledger_flags));
  if (!folder.valid() || ::fchmod(folder.get(), 0755) != 0)
    return not_accounted(posix::io_error("cannot open " + path).message);
  return folder;
}

posix::Fd DeviceLedger::protect_holds() const {
  Result<posix::Fd> own = own_folder();
  if (!own.ok() || ::flock(own.value().get(), LOCK_SH | LOCK_NB) != 0) return {};
  return std::move(own).value();
}

Result<posix::Fd> DeviceLedger::begin_placing() const {
  const Result<posix::Fd> own = own_folder();
  if (!own.ok()) return own.error();
  posix::Fd fd(
      ::openat(own.value().get(), "placing", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd.valid()) return posix::io_error("cannot open the device assignment lock");
  if (::flock(fd.get(), LOCK_EX | LOCK_NB) == 0) return fd;
  if (errno == EWOULDBLOCK) return Error{Code::busy, std::string(other_places)};
  return posix::io_error("cannot acquire the device assignment lock");
}

struct DeviceLedger::Entry {
  DeviceHold hold;
  std::string bytes;
  uid_t user = 0;
  bool is_claim = false;
};

std::vector<DeviceLedger::Entry> DeviceLedger::entries(const std::vector<Accelerator>& devices,
                                                       bool counts_all_claims) const {
  std::vector<posix::Fd> users;
  for (const LockFolder& in : lock_folders_)
    for (const std::string& name : names_with(in.folder.get(), ledger_prefix))
      users.emplace_back(::openat(in.folder.get(), name.c_str(), ledger_flags));
  std::vector<Entry> all;
  for (const Accelerator& device : devices) {
    std::vector<Entry> found;
    for (const posix::Fd& user : users) {
      const posix::Fd folder(::openat(user.get(), folder_name(device).c_str(), ledger_flags));
      if (!folder.valid()) continue;  // has never held it
      for (const std::string& name : names_with(folder.get(), "")) {
        const posix::Fd file = open_hold(folder.get(), name);
        if (!file.valid()) continue;
        const std::string bytes = read_hold_file(file.get());
        Entry entry{decode_hold(bytes, device), bytes, owner_of(file.get()),
                    is_claim_record(bytes)};
        if (entry.is_claim) {
          entry.hold.shared_memory_bytes.reset();
          entry.hold.since = claim_renewed_at(file.get());
        }
        if (!entry.is_claim || entry.hold.since) found.push_back(std::move(entry));
      }
    }
    // A holder may need more of its card in order to finish, so a claim must not get in its way.
    for (const Entry& entry : found) {
      const auto holds_same = [&](const Entry& other) {
        return !other.is_claim &&
               (other.hold.slice.empty() || other.hold.slice == entry.hold.slice);
      };
      if (!entry.is_claim || counts_all_claims || std::ranges::none_of(found, holds_same))
        all.push_back(entry);
    }
  }
  return all;
}

std::vector<DeviceHold> DeviceLedger::holds(const std::vector<Accelerator>& devices,
                                            std::string_view except_keeper) const {
  std::vector<DeviceHold> held;
  for (Entry& entry : entries(devices, false))
    if (except_keeper.empty() ||
        name_foreign_hold(entry.bytes, entry.user, except_keeper, entry.hold))
      held.push_back(std::move(entry.hold));
  return held;
}

std::vector<DeviceHold> DeviceLedger::obstacles(const std::vector<Accelerator>& devices,
                                                std::string_view keeper) const {
  std::vector<DeviceHold> held;
  for (Entry& entry : entries(devices, false))
    if (!entry.is_claim || name_foreign_hold(entry.bytes, entry.user, keeper, entry.hold))
      held.push_back(std::move(entry.hold));
  return held;
}

Result<posix::Fd> DeviceLedger::claim_turn(const Accelerator& device, const std::string& slice,
                                           const std::string& holder,
                                           std::string_view keeper) const {
  const auto count_claims = [&] {
    return std::ranges::count_if(entries({device}, true), &Entry::is_claim);
  };
  const Error taken{Code::busy, "another cluster has the next turn"};
  if (count_claims() > 0) return taken;
  const Result<posix::Fd> own = own_folder();
  const Result<posix::Fd> folder =
      own.ok() ? open_holds_folder(own.value().get(), folder_name(device)) : own.error();
  if (!folder.ok()) return folder.error();
  DeviceHold claim;
  claim.holder = holder;
  claim.slice = slice;
  // Earlier releases take a claim for a hold. As a share, it does not stop their other shares.
  claim.shared_memory_bytes = 1;
  Result<posix::Fd> lock = write_hold(folder.value().get(), claim, keeper, true);
  if (lock.ok() && count_claims() > 1) return taken;
  return lock;
}

Result<std::vector<posix::Fd>> DeviceLedger::take(const Placement& placement,
                                                  const std::vector<Accelerator>& devices,
                                                  const DeviceHold& who,
                                                  const std::vector<DeviceHold>& known,
                                                  std::string_view keeper) const {
  const Result<posix::Fd> own = own_folder();
  if (!own.ok()) return own.error();
  std::vector<posix::Fd> locks;
  std::vector<Accelerator> taken;
  std::vector<DeviceHold> expected = known;
  for (const DeviceChoice& choice : placement.devices) {
    const Accelerator* device = find_device(devices, choice);
    if (device == nullptr)
      return Error{Code::invalid, "the assignment refers to an unknown device"};
    const Result<posix::Fd> folder = open_holds_folder(own.value().get(), folder_name(*device));
    if (!folder.ok()) return folder.error();
    DeviceHold hold = who;
    hold.slice = choice.slice;
    hold.shared_memory_bytes = placement.shared_memory_bytes;
    Result<posix::Fd> lock = write_hold(folder.value().get(), hold, keeper);
    if (!lock.ok()) return std::move(lock).error();
    locks.push_back(std::move(lock).value());
    taken.push_back(*device);
    expected.push_back(decode_hold(encode_hold(hold, keeper), *device));
  }
  // No lock keeps other users from placing at the same time, since each could hold that for ever.
  // Of two that take at once both see the other here, or the later one does.
  for (const DeviceHold& hold : obstacles(taken, keeper)) {
    const auto same = std::find(expected.begin(), expected.end(), hold);
    if (same == expected.end()) return Error{Code::busy, std::string(other_places)};
    expected.erase(same);
  }
  return locks;
}

Result<posix::Fd> DeviceLedger::lend(const std::string& host) const {
  const Result<posix::Fd> own = own_folder();
  const Result<posix::Fd> folder =
      own.ok() ? open_holds_folder(own.value().get(), lenders_folder(host)) : own.error();
  if (!folder.ok()) return folder.error();
  for (const std::string& name : names_with(folder.value().get(), ""))
    open_hold(folder.value().get(), name);
  return write_hold(folder.value().get(), {}, {});
}

/// Always as long, so that one write covers the last.
void DeviceLedger::write_load(int file, const LoadHold& load) {
  const std::string bytes =
      hex(static_cast<std::uint64_t>(load.cpus)) + " " + hex(load.memory_bytes);
  (void)!::pwrite(file, bytes.data(), bytes.size(), 0);
}

std::vector<posix::Fd> DeviceLedger::other_lenders(const std::string& host) const {
  constexpr std::size_t most = 64;
  std::vector<posix::Fd> files;
  const int in = lock_folders_.front().folder.get();
  for (const std::string& user_name : names_with(in, ledger_prefix)) {
    const posix::Fd user(::openat(in, user_name.c_str(), ledger_flags));
    if (owner_of(user.get()) == ::geteuid()) continue;
    const posix::Fd folder(::openat(user.get(), lenders_folder(host).c_str(), ledger_flags));
    if (!folder.valid()) continue;
    for (const std::string& name : names_with(folder.get(), ""))
      if (posix::Fd file = open_hold(folder.get(), name); file.valid() && files.size() < most)
        files.push_back(std::move(file));
  }
  return files;
}

/// Another user has written it: no sum of these overflows.
std::optional<LoadHold> DeviceLedger::read_load(int file) {
  if (!posix::is_write_locked(file)) return std::nullopt;
  const std::string bytes = read_hold_file(file);
  const std::vector<std::string_view> words = split(bytes, ' ');
  return LoadHold{
      number_in<std::uint16_t>(words.front(), 16).value_or(0),
      std::min(number_in<std::uint64_t>(words.back(), 16).value_or(0), std::uint64_t{1} << 56U),
      probe::user_name(owner_of(file)),
      {},
      {}};
}

}  // namespace gpl::attempt
