#include "peer/execution/measurement/resource_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_resource_file_bytes = std::size_t{1} << 20U;

std::string resource_file_name(const std::pair<JobId, PeerId>& key) {
  return std::to_string(key.first.value) + "." + hex(key.second.value);
}

Status write_resource_file(const std::string& directory, const std::string& name,
                           const std::string& bytes) {
  // Only the last component: a peer that has left its cluster must not recreate its state.
  (void)::mkdir(directory.c_str(), 0700);
  const Result<posix::Fd> opened = posix::open_folder(directory);
  return opened.ok() ? posix::replace_file_at(opened.value().get(), name, bytes) : opened.error();
}

}  // namespace

bool is_well_formed(const wire::MachineResources& resources) {
  constexpr std::size_t max_name_bytes = 255;
  const auto is_plausible = [](std::int64_t ms) {
    return ms >= 0 && ms <= 10 * longest_duration.count_ms;
  };
  return resources.history.size() <= wire::MachineResources::max_history &&
         resources.name.size() <= max_name_bytes && resources.history_step > Duration{} &&
         is_plausible(resources.history_step.count_ms) &&
         is_plausible(resources.history_start.since_epoch_ms);
}

ResourceStore::ResourceStore(const LocalPeer& local, Pool& pool, std::size_t capacity)
    : local_(local),
      directory_(local.state_folder + "/peer/resources"),
      capacity_(capacity),
      writes_(pool) {}

ResourceStore::~ResourceStore() {
  for (const auto& [key, entry] : entries_)
    if (entry.has_file && !entry.bytes.empty())
      (void)write_resource_file(directory_, resource_file_name(key), entry.bytes);
}

void ResourceStore::restore() {
  const Result<posix::Fd> directory = posix::open_folder(directory_);
  if (!directory.ok()) return;
  std::set<Key> keys;
  for (const std::string& name : posix::names_in(directory.value().get()).value_or({})) {
    const std::vector<std::string_view> parts = split(name, '.');
    const Key key{JobId{number_in<std::uint64_t>(parts.front()).value_or(0)},
                  PeerId{number_in<std::uint64_t>(parts.back(), 16).value_or(0)}};
    if (resource_file_name(key) == name)
      keys.insert(key);
    else  // an interrupted write
      (void)::unlinkat(directory.value().get(), name.c_str(), 0);
  }
  for (const Key& key : keys) insert(key, true);
}

ResourceStore::Entry& ResourceStore::insert(const Key& key, bool has_file) {
  Entry& entry = entries_[key];
  (entry.has_file ? files_by_age_ : others_by_age_).erase(entry.serial);
  entry.serial = ++last_serial_;
  entry.has_file = entry.has_file || has_file;
  auto& by_age = entry.has_file ? files_by_age_ : others_by_age_;
  by_age.emplace(entry.serial, key);
  if (by_age.size() > capacity_) erase(by_age.begin()->second);
  return entry;
}

void ResourceStore::erase(Key key) {
  const auto node = entries_.extract(key);
  (node.mapped().has_file ? files_by_age_ : others_by_age_).erase(node.mapped().serial);
  if (!node.mapped().has_file) return;
  writes_.submit([path = directory_ + "/" + resource_file_name(key)] { ::unlink(path.c_str()); },
                 [] {}, Pool::Length::lengthy);
}

void ResourceStore::save(JobId job, wire::ResourceRecord record) {
  record.resources.current.reset();
  const Key key{job, record.resources.peer};
  Entry& entry = insert(key, !record.resources.history.empty());
  entry.bytes = wire::encode(record);
  if (!entry.has_file) return;
  writes_.ask([directory = directory_, name = resource_file_name(key),
               bytes = entry.bytes] { return write_resource_file(directory, name, bytes); },
              [this, key, serial = entry.serial](const Status& written) {
                if (!std::exchange(has_warned_, !written.ok()) && !written.ok())
                  local_.note("cannot save the resource use of jobs: " + written.error().message);
                const auto found = entries_.find(key);
                if (written.ok() && found != entries_.end() && found->second.serial == serial)
                  std::string().swap(found->second.bytes);
              },
              Pool::Length::lengthy);
}

std::function<std::vector<wire::ResourceRecord>()> ResourceStore::loader(
    JobId job, const RequestId& request) const {
  std::map<std::string, std::string> unwritten_by_path;
  for (auto at = entries_.lower_bound({job, {}}); at != entries_.end() && at->first.first == job;
       ++at)
    unwritten_by_path.emplace(directory_ + "/" + resource_file_name(at->first), at->second.bytes);
  return [sources = std::move(unwritten_by_path), request] {
    std::vector<wire::ResourceRecord> records;
    for (const auto& [path, bytes] : sources) {
      auto record = wire::decode<wire::ResourceRecord>(
          bytes.empty() ? posix::read_file_at(AT_FDCWD, path, max_resource_file_bytes).value_or("")
                        : bytes);
      if (record.ok() && record.value().request == request &&
          is_well_formed(record.value().resources))
        records.push_back(std::move(record).value());
    }
    return records;
  };
}

void ResourceStore::forget(JobId job) {
  for (auto at = entries_.lower_bound({job, {}}); at != entries_.end() && at->first.first == job;)
    erase((at++)->first);
}

}  // namespace gpl::peer
