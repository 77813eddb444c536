#include <algorithm>

#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"

namespace gpl::config {
namespace {

constexpr std::size_t max_account_line_bytes = 4096;

std::vector<std::string> account_fields(std::string_view line) {
  std::vector<std::string> fields;
  TextCursor cursor(trimmed(line.substr(0, line.find('#'))));
  for (; !cursor.at_end(); cursor.take_while(is_whitespace))
    fields.emplace_back(cursor.take_while([](char c) { return !is_whitespace(c); }));
  return fields;
}

Result<JobAccount> parse_account_row(const std::vector<std::string>& fields) {
  if (fields.size() != 2 && fields.size() != 5)
    return Error{Code::invalid, "expected OWNER ACCOUNT, or OWNER ACCOUNT UID GID,... HOME, or " +
                                    std::string(shared_accounts_line)};
  TextCursor owner(fields[0]);
  if (!(owner.take("member:") || owner.take("client:") || owner.take("local:")) || owner.at_end())
    return Error{Code::invalid, "the owner must be member:NAME, client:KEY or local:USER"};
  JobAccount account{.name = fields[1]};
  if (fields.size() == 2) return account;
  account.uid = parse_ordinary_id(fields[2]).value_or(0);
  for (const std::string_view group : split(fields[3], ','))
    account.groups.push_back(parse_ordinary_id(group).value_or(0));
  if (account.uid == 0 || std::ranges::count(account.groups, 0U) > 0)
    return Error{Code::invalid, "each ID must be a number other than 0 and gpl's reserved IDs"};
  account.gid = account.groups.front();
  account.home = fields[4];
  if (!account.home.starts_with('/'))
    return Error{Code::invalid, "the home directory must be an absolute path"};
  return account;
}

bool is_shared_accounts_line(const std::vector<std::string>& fields) {
  return fields.size() == 1 && fields[0] == shared_accounts_line;
}

}  // namespace

std::optional<std::uint32_t> parse_ordinary_id(std::string_view text) {
  const auto id = number_in<std::uint32_t>(text);
  return id && *id != 0 && *id != UINT32_MAX && !is_reserved_id(*id) ? id : std::nullopt;
}

bool has_shared_accounts_line(std::string_view text) {
  return std::ranges::any_of(split(text, '\n'), [](std::string_view line) {
    return is_shared_accounts_line(account_fields(line));
  });
}

Result<AccountTable> parse_account_table(std::string_view text) {
  AccountTable table;
  std::size_t number = 0;
  const auto invalid = [&](const std::string& why) {
    return Error{Code::invalid,
                 std::string(account_table_path) + ":" + std::to_string(number) + ": " + why};
  };
  for (const std::string_view line : split(text, '\n')) {
    ++number;
    if (line.size() > max_account_line_bytes) return invalid("the line is longer than 4,096 bytes");
    if (line.find('\0') != std::string_view::npos) return invalid("the line contains a NUL byte");
    const std::vector<std::string> fields = account_fields(line);
    table.is_shared = table.is_shared || is_shared_accounts_line(fields);
    if (fields.empty() || is_shared_accounts_line(fields)) continue;
    Result<JobAccount> account = parse_account_row(fields);
    if (!account.ok()) return invalid(account.error().message);
    if (!table.rows.emplace(fields[0], std::move(account).value()).second)
      return invalid(in_quotes(fields[0]) + " is listed twice");
  }
  return table;
}

Result<JobAccount> find_listed_account(std::string_view name, std::string_view passwd,
                                       std::string_view group) {
  const std::string subject = std::string(account_table_path) + ": the account " + in_quotes(name);
  for (const std::string_view line : split(passwd, '\n')) {
    const std::vector<std::string_view> user = split(line, ':');
    if (user.size() != 7 || user[0] != name) continue;
    const auto uid = parse_ordinary_id(user[2]);
    const auto gid = parse_ordinary_id(user[3]);
    if (!uid || !gid)
      return Error{Code::denied,
                   subject + " cannot run jobs, because it has root's or a reserved ID"};
    JobAccount account{*uid, *gid, {*gid}, std::string(name), std::string(user[5])};
    for (const std::string_view entry : split(group, '\n')) {
      const std::vector<std::string_view> fields = split(entry, ':');
      if (fields.size() != 4 || std::ranges::count(split(fields[3], ','), name) == 0) continue;
      if (const auto id = parse_ordinary_id(fields[2])) account.groups.push_back(*id);
    }
    return account;
  }
  return Error{Code::not_found, subject + " does not exist"};
}

}  // namespace gpl::config
