#include <unistd.h>

#include <algorithm>
#include <utility>

#include "attempt/guard.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_limits.h"
#include "gpl/posix/packet_socket.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_launch_file_bytes = std::size_t{64} << 20U;

/// Words that end with a NUL byte. Each list follows its length.
std::string pack_launch(const Launch& launch) {
  const posix::Command& command = launch.command;
  std::string packed = launch.mark;
  const auto add = [&](std::string_view word) { packed.append(word).push_back('\0'); };
  for (const auto* list : {&command.argv, &command.environment, &launch.outputs,
                           &launch.required_paths, &launch.required_programs, &launch.activation,
                           &launch.thin_environment, &launch.project.kept}) {
    add(std::to_string(list->size()));
    for (const std::string& word : *list) add(word);
  }
  add(command.working_folder);
  add(launch.temp_folder);
  add(launch.requeue_path);
  add(launch.shared_directory);
  add(launch.output_directory);
  for (const std::string* path : {&launch.work, &launch.project.source, &launch.project.target,
                                  &launch.project.former, &launch.project.checkpoint})
    add(*path);
  add(std::to_string(command.view));
  if (command.account) add(std::to_string(command.account->uid));
  return packed;
}

void unpack_launch(std::string_view packed, Launch& launch) {
  const auto next = [&] {
    const std::string_view word = packed.substr(0, packed.find('\0'));
    packed.remove_prefix(std::min(word.size() + 1, packed.size()));
    return word;
  };
  posix::Command& command = launch.command;
  for (auto* list : {&command.argv, &command.environment, &launch.outputs, &launch.required_paths,
                     &launch.required_programs, &launch.activation, &launch.thin_environment,
                     &launch.project.kept}) {
    list->resize(number_in<std::size_t>(next()).value_or(0));
    for (std::string& word : *list) word = next();
  }
  command.working_folder = next();
  launch.temp_folder = next();
  launch.requeue_path = next();
  launch.shared_directory = next();
  launch.output_directory = next();
  for (std::string* path : {&launch.work, &launch.project.source, &launch.project.target,
                            &launch.project.former, &launch.project.checkpoint})
    *path = next();
  command.view = number_in<pid_t>(next()).value_or(0);
  if (!packed.empty())
    command.account = JobAccount{number_in<std::uint32_t>(next()).value_or(UINT32_MAX)};
}

std::string_view bytes_of_order(const GuardOrder& order) {
  return {reinterpret_cast<const char*>(&order), sizeof order};
}

}  // namespace

bool send_launch(int link, std::uint32_t number, const Launch& launch, Moment until) {
  GuardOrder order;
  order.kind = GuardOrder::Kind::start;
  order.attempt = number;
  order.limits = launch.limits;
  order.mark_bytes = static_cast<std::int32_t>(launch.mark.size());
  order.until_ms = until.since_boot_ms;
  if (launch.umask) order.umask = *launch.umask;
  order.is_container = launch.is_container;
  order.checks_folder = launch.checks_folder;
  order.cpus = launch.cpus;
  order.mounts_project = launch.project.when;
  order.lease = launch.lease;
  std::string packed = pack_launch(launch);
  std::vector<int> descriptors{launch.stdio.in, launch.stdio.out, launch.stdio.err};
  if (!launch.mark.empty()) descriptors.push_back(launch.mark_to);
  descriptors.insert(descriptors.end(), launch.locks.begin(), launch.locks.end());
  posix::Fd file;
  if (launch.space) {
    // Such a guard cannot inherit these from the keeper.
    static const std::uint64_t open_files = posix::job_limits().open_files;
    order.open_files = open_files;
  }
  order.is_in_file = (launch.space || !launch.guard_socket.empty()) &&
                     sizeof order + packed.size() > posix::max_packet_bytes;
  if (order.is_in_file) {
    file = posix::make_memory_file();
    if (!posix::write_all(file.get(), std::exchange(packed, {})).ok()) return false;
    descriptors.push_back(file.get());
  }
  return posix::send_packet(link, std::string(bytes_of_order(order)) + packed, posix::Blocking::no,
                            descriptors);
}

Launch read_launch(const GuardOrder& order, std::string_view body, std::vector<int> descriptors) {
  std::string from_file;
  if (order.is_in_file) {
    const posix::Fd file(descriptors.back());
    descriptors.pop_back();
    ::lseek(file.get(), 0, SEEK_SET);
    from_file = posix::read_bytes(file.get(), max_launch_file_bytes).value_or("");
    body = from_file;
  }
  Launch launch;
  launch.mark = body.substr(0, static_cast<std::size_t>(order.mark_bytes));
  unpack_launch(body.substr(launch.mark.size()), launch);
  launch.limits = order.limits;
  if (order.umask >= 0) launch.umask = static_cast<std::uint32_t>(order.umask);
  launch.is_container = order.is_container;
  launch.checks_folder = order.checks_folder;
  launch.cpus = order.cpus;
  launch.project.when = order.mounts_project;
  launch.lease = order.lease;
  launch.stdio = {descriptors[0], descriptors[1], descriptors[2]};
  auto locks = descriptors.begin() + 3;
  if (!launch.mark.empty()) launch.mark_to = *locks++;
  launch.locks.assign(locks, descriptors.end());
  return launch;
}

void send_order(int link, const GuardOrder& order) {
  posix::send_packet(link, bytes_of_order(order), posix::Blocking::no);
}

}  // namespace gpl::attempt
