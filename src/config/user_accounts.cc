#include "gpl/config/user_accounts.h"

#include <fcntl.h>

#include <algorithm>

#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/user_directory.h"

namespace gpl::config {
namespace {

std::string read_system_file(const char* path) {
  return posix::read_file_at(AT_FDCWD, path, std::size_t{16} << 20U).value_or("");
}

/// Returns the name in the first line of passwd(5) that has `value` in the given field.
Result<std::string> find_in_passwd(std::string_view passwd, std::size_t field,
                                   std::string_view value) {
  for (const std::string_view line : split(passwd, '\n'))
    if (const auto user = split(line, ':'); user.size() == 7 && user[field] == value)
      return std::string(user[0]);
  return Error{Code::not_found, "there is no user " + in_quotes(value)};
}

Result<JobAccount> find_directory_account(const std::string& name) {
  // getent would take a number for a user ID.
  if (!probe::is_valid_user_name(name))
    return Error{Code::invalid, "invalid user name " + in_quotes(name)};
  const Result<std::string> user = probe::query_user_directory(probe::UserDatabase::passwd, name);
  if (!user.ok()) return user.error();
  Result<JobAccount> account = find_listed_account(name, user.value(), "");
  if (!account.ok()) return account;
  const Result<std::string> line =
      probe::query_user_directory(probe::UserDatabase::initgroups, name);
  if (!line.ok()) return line.error();
  // The line is the name, followed by the IDs. The name is not a number.
  for (const std::string_view word : split(line.value(), ' '))
    if (const auto id = parse_ordinary_id(word); id && *id != account.value().gid)
      account.value().groups.push_back(*id);
  return account;
}

}  // namespace

Result<JobAccount> find_user_account(const std::string& name) {
  Result<JobAccount> listed =
      find_listed_account(name, read_system_file("/etc/passwd"), read_system_file("/etc/group"));
  if (listed.ok() || listed.error().code != Code::not_found) return listed;
  return find_directory_account(name);
}

Result<std::string> find_listed_user_name(std::uint32_t uid) {
  return find_in_passwd(read_system_file("/etc/passwd"), 2, std::to_string(uid));
}

Result<std::string> find_user_name(std::uint32_t uid) {
  if (Result<std::string> listed = find_listed_user_name(uid); listed.ok()) return listed;
  const std::string id = std::to_string(uid);
  const Result<std::string> user = probe::query_user_directory(probe::UserDatabase::passwd, id);
  return user.ok() ? find_in_passwd(user.value(), 2, id) : user;
}

bool is_listed_user(std::string_view name) {
  return find_in_passwd(read_system_file("/etc/passwd"), 0, name).ok();
}

bool is_personal_id(std::uint32_t uid) {
  return is_personal_id(uid, read_system_file("/etc/login.defs"));
}

bool is_personal_id(std::uint32_t uid, std::string_view login_defs) {
  std::uint32_t first = 1000;
  for (const std::string_view line : split(login_defs, '\n'))
    if (TextCursor cursor(trimmed(line)); cursor.take("UID_MIN"))
      first = number_in<std::uint32_t>(trimmed(cursor.rest())).value_or(first);
  // systemd's dynamic users, Debian's fixed IDs for packages, and nobody.
  const bool is_high_system_id = uid >= 61'184 && uid <= 65'535;
  return uid >= std::max(first, 1U) && !is_high_system_id && !is_reserved_id(uid) &&
         uid < UINT32_MAX - 1;
}

}  // namespace gpl::config
