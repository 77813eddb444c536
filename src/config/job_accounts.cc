#include "gpl/config/job_accounts.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "gpl/config/system_worker.h"
#include "gpl/config/user_accounts.h"
#include "gpl/core/owner.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "gpl/probe/user_directory.h"

namespace gpl::config {
namespace {

Result<std::string> read_account_file() {
  const std::string path = account_table_path;
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0) {
    if (errno == ENOENT) return std::string();
    return posix::io_error("cannot read " + path);
  }
  if (!S_ISREG(status.st_mode) || status.st_uid != 0 || (status.st_mode & 0022U) != 0)
    return Error{Code::denied, path + " must be a regular file that only root can write to"};
  return posix::read_file_at(AT_FDCWD, path, max_account_table_bytes);
}

Result<AccountTable> read_account_table() {
  const Result<std::string> text = read_account_file();
  return text.ok() ? parse_account_table(text.value()) : text.error();
}

/// The worker's groups give access to the GPUs. Its primary group gives access to its socket.
std::vector<gid_t> device_groups(const JobAccount& worker) {
  std::vector<gid_t> groups = worker.groups;
  std::erase_if(groups, [&](gid_t id) { return id == 0 || id == worker.gid; });
  return groups;
}

JobAccount own_account() { return {::geteuid(), ::getegid(), posix::supplementary_groups()}; }

Result<JobAccount> complete_account(const JobAccount& row, const JobAccount& worker) {
  Result<JobAccount> account = row.uid != 0 ? row : find_user_account(row.name);
  if (!account.ok()) return account;
  if (account.value().uid == worker.uid)
    return Error{Code::denied,
                 std::string(account_table_path) + ": the worker's own account cannot run jobs"};
  for (const gid_t group : device_groups(worker)) account.value().groups.push_back(group);
  return account;
}

/// `user` is "NAME:UID". Another machine may have the account that this one lacks.
Result<JobAccount> shared_account(std::string_view user, const JobAccount& worker) {
  const std::vector<std::string_view> parts = split(user, ':');
  const auto uid = parts.size() == 2 ? parse_ordinary_id(parts[1]) : std::nullopt;
  if (!uid || !probe::is_valid_user_name(parts[0]))
    return Error{Code::invalid, "invalid shared account " + in_quotes(user)};
  const std::string name(parts[0]);
  if (!is_personal_id(*uid))
    return Error{Code::busy, "the user ID " + std::to_string(*uid) + " is a system account's here"};
  Result<JobAccount> account = complete_account({.name = name}, worker);
  if (!account.ok()) return account;
  if (account.value().uid != *uid)
    return Error{Code::busy, name + " has the user ID " + std::to_string(account.value().uid) +
                                 " here, but submitted the job as " + std::to_string(*uid)};
  // The job can run gpl even if its owner is in the group gpl only where they submit.
  if (std::ranges::count(account.value().groups, worker.gid) == 0)
    account.value().groups.push_back(worker.gid);
  return account;
}

std::string account_directory(std::uint32_t uid) {
  return std::string(system_home) + "/accounts/" + std::to_string(uid);
}

Result<std::string> read_owner_key(std::uint32_t uid) {
  return posix::read_file_at(AT_FDCWD, account_directory(uid) + "/owner", 4096);
}

/// Returns false if the ID belongs to another owner.
Result<bool> claim_account(std::uint32_t uid, const std::string& key) {
  const std::string path = account_directory(uid);
  if (Status made = posix::make_folders(path + "/home", 0700); !made.ok()) return made.error();
  const Result<std::string> holder = read_owner_key(uid);
  if (holder.ok()) return holder.value() == key;
  if (holder.error().code != Code::not_found) return holder.error();
  const Result<posix::Fd> directory = posix::open_folder(path);
  const Status created = directory.ok()
                             ? posix::create_file_at(directory.value().get(), "owner", key)
                             : directory.error();
  // Another thread may have claimed the ID meanwhile.
  if (!created.ok() && created.error().code != Code::busy) return created.error();
  return created.ok() || read_owner_key(uid).value_or("") == key;
}

std::string reserved_name(std::uint32_t uid) {
  return "gpl-" + std::to_string(uid - first_reserved_id);
}

/// The anonymous account has no home, and no access to the worker's socket.
JobAccount reserved_account(std::uint32_t uid, const JobAccount& worker) {
  JobAccount account{uid, uid, device_groups(worker), reserved_name(uid)};
  if (uid == first_reserved_id) return account;
  account.home = account_directory(uid) + "/home";
  account.groups.push_back(worker.gid);
  return account;
}

/// The search starts at the key's FNV-1a hash, so that an owner normally has the same ID on all
/// machines that share a file system. The first reserved ID is the anonymous account's.
Result<std::string> reserve_account(const std::string& key) {
  constexpr std::uint64_t max_collisions = 64;
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : key) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  for (std::uint64_t step = 0; step < max_collisions; ++step) {
    const auto uid =
        static_cast<std::uint32_t>(first_reserved_id + 1 + (hash + step) % (reserved_id_count - 1));
    const Result<bool> claimed = claim_account(uid, key);
    if (!claimed.ok()) return claimed.error();
    if (claimed.value()) return reserved_name(uid);
  }
  return Error{Code::too_large, "no reserved user ID is free. Remove unused accounts from " +
                                    std::string(system_home) + "/accounts"};
}

bool may_name_directory_user(const AccountTable& table) {
  return std::ranges::any_of(table.rows, [](const auto& row) {
    TextCursor owner(row.first);
    return owner.take("local:") && !number_in<std::uint32_t>(owner.rest()) &&
           !is_listed_user(owner.rest());
  });
}

/// Returns the key of the row for a user of this machine, or "" if there is none.
Result<std::string> find_local_row(const AccountTable& table, std::uint32_t uid) {
  if (table.rows.empty()) return std::string();
  if (std::string key = "local:" + std::to_string(uid); table.rows.contains(key)) return key;
  Result<std::string> name = find_listed_user_name(uid);
  if (!name.ok() && !may_name_directory_user(table)) return std::string();
  if (!name.ok()) name = find_user_name(uid);
  if (!name.ok()) return name;
  return table.rows.contains("local:" + name.value()) ? "local:" + name.value() : "";
}

/// Returns the name under which `resolve_account` finds the owner's account.
Result<std::string> name_of_owner(const Submitter& owner, PeerId self) {
  const Result<AccountTable> table = read_account_table();
  if (!table.ok()) return table.error();
  // Whether `account` applies is this machine's choice, below.
  std::string key = account_key_of(owner);
  if (table.value().rows.contains(key)) return key;
  if (!key.starts_with("user:")) return reserve_account(key);
  if (owner.peer == self)
    if (auto row = find_local_row(table.value(), owner.uid); !row.ok() || !row.value().empty())
      return row;
  if (table.value().is_shared && !owner.account->empty())
    return "shared:" + *owner.account + ":" + std::to_string(owner.uid);
  return reserve_account(key);
}

}  // namespace

Result<JobAccount> resolve_account(std::string_view name, const JobAccount& worker) {
  if (TextCursor cursor(name); cursor.take("gpl-"))
    if (const auto number = number_in<std::uint32_t>(cursor.rest());
        number && *number < reserved_id_count)
      return reserved_account(first_reserved_id + *number, worker);
  const Result<AccountTable> table = read_account_table();
  if (!table.ok()) return table.error();
  if (TextCursor cursor(name); table.value().is_shared && cursor.take("shared:"))
    return shared_account(cursor.rest(), worker);
  const auto row = table.value().rows.find(std::string(name));
  if (row != table.value().rows.end()) return complete_account(row->second, worker);
  return Error{Code::denied,
               std::string(account_table_path) + " has no line for " + in_quotes(name)};
}

Status check_account_table() {
  const Result<AccountTable> table = read_account_table();
  return table.ok() ? success() : table.error();
}

Result<bool> shares_accounts() {
  const Result<std::string> text = read_account_file();
  if (!text.ok()) return text.error();
  if (has_shared_accounts_line(text.value())) return true;
  const Result<AccountTable> table = parse_account_table(text.value());
  return table.ok() ? Result<bool>(false) : table.error();
}

Result<Isolation> isolation_for(const Submitter& owner, PeerId self) {
  const Result<std::string> name = name_of_owner(owner, self);
  if (!name.ok()) return name.error();
  Result<JobAccount> account = resolve_account(name.value(), own_account());
  if (!account.ok()) return account.error();
  return Isolation{std::move(account).value(), {}, name.value()};
}

std::optional<Submitter> owner_of_account(std::uint32_t uid, PeerId self) {
  const std::string key = read_owner_key(uid).value_or("");
  TextCursor cursor(key);
  if (cursor.take("member:")) return Submitter{"", self, uid, std::string(cursor.rest())};
  if (cursor.take("client:")) return Submitter{std::string(cursor.rest()), self, 0};
  const std::vector<std::string_view> parts = split(key, ':');
  if (parts.size() != 3) return std::nullopt;
  const auto peer = number_in<std::uint64_t>(parts[1], 16);
  const auto user = number_in<std::uint32_t>(parts[2]);
  if (!peer || !user) return std::nullopt;
  return Submitter{"", PeerId{*peer}, *user};
}

std::string account_key_of(const Submitter& owner) {
  return owner_of({owner.client, owner.peer, owner.uid, owner.person});
}

Result<std::vector<ReservedHome>> list_reserved_homes(PeerId self) {
  std::vector<ReservedHome> homes;
  const Result<posix::Fd> directory = posix::open_folder(std::string(system_home) + "/accounts");
  if (!directory.ok() && directory.error().code == Code::not_found) return homes;
  const auto names = directory.ok() ? posix::names_in(directory.value().get()) : directory.error();
  if (!names.ok()) return names.error();
  for (const std::string& name : names.value())
    if (const auto uid = number_in<std::uint32_t>(name))
      if (std::optional<Submitter> owner = owner_of_account(*uid, self))
        homes.push_back({account_directory(*uid) + "/home", *std::move(owner)});
  return homes;
}

}  // namespace gpl::config
