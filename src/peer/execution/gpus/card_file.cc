#include "peer/execution/gpus/card_file.h"

#include <fcntl.h>

#include <utility>
#include <variant>

#include "gpl/core/command.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

constexpr const char* card_file_name = "gpus";
constexpr std::int64_t card_file_version = 1;
constexpr std::size_t max_card_file_bytes = std::size_t{4} << 20U;

}  // namespace

std::string drain_key(const Accelerator& card) {
  // The partitions of an AMD card can share a UUID.
  return card.kind == AcceleratorKind::cuda && !card.uuid.empty() ? card.uuid : card.id;
}

Result<CardFile> read_card_file(const std::string& state_directory) {
  const std::string path = state_directory + "/peer/" + card_file_name;
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_card_file_bytes);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return CardFile{};
  if (!bytes.ok()) return bytes.error();
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok() || record.value().number("version") != card_file_version)
    return Error{Code::invalid, path + " is damaged, or was written by a later release"};
  CardFile file;
  for (std::string& key : record.value().all("drained")) file.drained.insert(std::move(key));
  // The drains still apply if a later release has described the cards with new fields.
  Result<Command> cards = wire::decode<Command>(bytes_in_hex(record.value().get("working")));
  if (auto* report = cards.ok() ? std::get_if<command::PeerUp>(&cards.value()) : nullptr)
    file.working = std::move(report->offer.accelerators);
  return file;
}

Status write_card_file(const std::string& state_directory, const CardFile& file) {
  command::PeerUp report{};
  report.offer.accelerators = file.working;
  posix::Record record;
  record.add("version", card_file_version);
  for (const std::string& key : file.drained) record.add("drained", key);
  record.add("working", hex_of_bytes(wire::encode(Command(std::move(report)))));
  const Result<posix::Fd> directory = posix::open_folder(state_directory + "/peer");
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), card_file_name, record.encode(),
                                posix::Durability::synced);
}

}  // namespace gpl::peer
