#include "gpl/client/ssh_address.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Returns "" if `name` is acceptable as the URL's `part`.
std::string ssh_name_problem(const std::string& part, std::string_view name,
                             std::string_view punctuation) {
  if (name.empty()) return "the " + part + " is empty";
  if (name.starts_with('-')) return "the " + part + " starts with '-'";
  for (const char c : name)
    if (!is_alphanumeric(c) && punctuation.find(c) == std::string_view::npos)
      return "the " + part + " contains " + in_quotes({&c, 1});
  return "";
}

}  // namespace

Result<SshAddress> SshAddress::parse(std::string_view url) {
  const auto invalid = [url](const std::string& reason) {
    return Error{Code::invalid, in_quotes(url) + " is not ssh://[USER@]HOST[:PORT]: " + reason};
  };
  if (!url.starts_with(scheme)) return invalid("it does not start with ssh://");
  if (url.size() > max_url_bytes)
    return invalid("it is longer than " + std::to_string(max_url_bytes) + " bytes");
  std::string_view rest = url.substr(scheme.size());
  if (rest.ends_with('/')) rest.remove_suffix(1);
  SshAddress address;
  if (const std::size_t at = rest.rfind('@'); at != std::string_view::npos) {
    address.user = rest.substr(0, at);
    rest.remove_prefix(at + 1);
    // The URL is not repeated here, because it probably contains a password.
    if (address.user.find(':') != std::string::npos)
      return Error{Code::invalid, "an ssh:// address cannot contain a password; ssh asks for it"};
    if (const auto problem = ssh_name_problem("user", address.user, "._-+@"); !problem.empty())
      return invalid(problem);
  }
  TextCursor cursor(rest);
  const bool has_brackets = cursor.take('[');
  if (!has_brackets && std::ranges::count(rest, ':') > 1)
    return invalid("an IPv6 address needs brackets");
  address.host = cursor.take_while([&](char c) { return c != (has_brackets ? ']' : ':'); });
  if (has_brackets && !cursor.take(']')) return invalid("']' is missing");
  if (const auto problem = ssh_name_problem("host", address.host, "._-+:%"); !problem.empty())
    return invalid(problem);
  if (cursor.at_end()) return address;
  if (cursor.take(':')) address.port = number_in<std::uint16_t>(cursor.rest()).value_or(0);
  if (address.port == 0) return invalid("the port is not a number from 1 to 65535");
  return address;
}

std::string SshAddress::url() const {
  return std::string(scheme) + (user.empty() ? "" : user + "@") +
         (host.find(':') == std::string::npos ? host : "[" + host + "]") +
         (port == 0 ? "" : ":" + std::to_string(port));
}

}  // namespace gpl::client
