#include "gpl/config/membership_file.h"

#include <fcntl.h>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::config {

std::string membership_path(const std::string& state) { return state + "/membership"; }

std::string encode_membership(const Membership& membership) {
  posix::Record record;
  record.add("form", 1);
  record.add("key", membership.key.text());
  record.add("cluster", hex(membership.cluster));
  record.add("person", membership.person);
  record.add("device", hex_of_bytes(membership.device));
  record.add("admin", membership.is_admin ? 1 : 0);
  record.add("worker", membership.is_worker ? 1 : 0);
  record.add("ticket", hex_of_bytes(membership.ticket));
  return record.encode();
}

std::optional<Membership> parse_membership(std::string_view bytes) {
  const posix::Record record = posix::Record::decode(bytes).value_or({});
  const Result<auth::Key> key = auth::Key::parse(record.get("key"));
  const std::uint64_t cluster = number_in<std::uint64_t>(record.get("cluster"), 16).value_or(0);
  if (record.number("form") != 1 || !key.ok() || key.value().role() != auth::Role::member ||
      cluster == 0)
    return std::nullopt;
  return Membership{key.value(),
                    cluster,
                    std::string(record.get("person")),
                    bytes_in_hex(record.get("device")),
                    record.number("admin") != 0,
                    record.number("worker") != 0,
                    bytes_in_hex(record.get("ticket"))};
}

Result<std::optional<Membership>> read_membership(const std::string& state) {
  constexpr std::size_t max_bytes = 4096;
  const std::string path = membership_path(state);
  if (!posix::exists_at(AT_FDCWD, path).value_or(false)) return std::optional<Membership>();
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_bytes);
  if (!bytes.ok()) return bytes.error();
  if (std::optional<Membership> membership = parse_membership(bytes.value())) return membership;
  return Error{
      Code::denied,
      path + " is damaged, or was written by a newer gpl. Pass a new ticket to 'gpl join --force'"};
}

Status write_membership(const std::string& state, const Membership& membership) {
  const Result<posix::Fd> directory = posix::open_folder(state);
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), "membership",
                                encode_membership(membership), posix::Durability::synced);
}

}  // namespace gpl::config
