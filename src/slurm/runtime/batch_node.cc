#include "slurm/runtime/batch_node.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/gang/own_host_name.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/this_process.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/batch_signals.h"

namespace gpl::slurm {
namespace {

bool is_usable_as_host(const std::string& name) {
  const auto is_allowed = [](char c) {
    return is_alphanumeric(c) || c == '-' || c == '.' || c == '_';
  };
  return std::ranges::all_of(name, is_allowed) && !name.starts_with("localhost") &&
         name.find_first_not_of("0123456789.") != std::string::npos;
}

bool wants_node_names(const posix::Command& job) {
  return is_in_place(job) && variable_of(job, "GPL_SLURM_ADDRESSES").empty();
}

/// Scripts pass the output of `hostname -i` to other nodes. On many machines it is a loopback
/// address, or the command fails.
Status put_hostname_stand_in(const std::string& folder, posix::Command job,
                             const std::string& address) {
  job.argv = {"hostname"};
  const posix::Program program = posix::find_program(job);
  if (program.failure.errno_value != 0) return success();
  const std::string real = shell_words({program.path});
  const std::string path = folder + "/hostname";
  Status written = posix::replace_file_at(
      AT_FDCWD, path,
      joined({"#!/bin/sh\ncase \"$*\" in -i | --ip*) ;; *) exec ", real, " \"$@\" ;; esac\n",
              "found=$(", real, " -i 2>/dev/null)\n",
              "case $found in '' | 127.* | ::1* | fe80:*) found=", shell_words({address}),
              " ;; esac\necho \"$found\"\n"},
             ""));
  ::chmod(path.c_str(), 0700);
  return written;
}

/// Sets up the commands and node names of a batch script, and forwards the node's signal requests.
class BatchNode final : public gang::NodeExtension {
 public:
  explicit BatchNode(const gang::NodeParts& node)
      : plan_(node.plan), job_(node.job), run_on_first_node_(node.run_on_first_node) {}

  std::string offered_host_name() const override;
  /// srun prints the output as its own.
  bool tags_output() const override { return !is_in_place(job_); }
  Status prepare(posix::Loop& loop, const wire::in_gang::Go& go,
                 const std::string& folder) override;

 private:
  Status name_nodes(const wire::in_gang::Go& go, const std::string& folder);
  void forward_signals() const;

  const wire::GangPlan& plan_;
  posix::Command& job_;
  std::function<void(std::string)> run_on_first_node_;
  posix::Fd fifo_;
  posix::Watch watch_;
};

}  // namespace

std::unique_ptr<gang::NodeExtension> make_batch_node(const gang::NodeParts& node) {
  return std::make_unique<BatchNode>(node);
}

Status link_batch_commands(const std::string& folder, const posix::Command& job) {
  const std::string program = posix::own_program_for_others();
  const std::string_view names =
      is_in_place(job) ? "gpl-task srun scontrol sbatch squeue sacct scancel sinfo sacctmgr"
                       : "gpl-task srun scontrol";
  for (const std::string_view name : split(names, ' '))
    if (::symlink(program.c_str(), joined({folder, std::string(name)}, "/").c_str()) != 0 &&
        errno != EEXIST)
      return posix::io_error("cannot create a file in " + folder);
  return success();
}

Status prepare_single_node(const std::string& folder, posix::Command& job) {
  const std::string name = variable_of(job, "GPL_PEER");
  // A second name is not worth a user namespace, which would break sudo and FUSE mounts.
  const bool keeps_hosts_file =
      ::geteuid() != 0 && gang::hosts_file_has({{gang::own_host_name(), ""}});
  if (wants_node_names(job) && is_usable_as_host(name) &&
      (keeps_hosts_file ? gang::hosts_file_has({{name, ""}})
                        : gang::make_resolvable({{name, ""}}, folder)))
    put_variable(job, node_names_variable, name);
  if (gang::hosts_file_has({{gang::own_host_name(), ""}})) return success();
  return put_hostname_stand_in(folder, job, "127.0.0.1");
}

std::string BatchNode::offered_host_name() const {
  if (!wants_node_names(job_)) return "";
  gang::HostAddresses names;
  for (const std::string& peer : plan_.peers)
    if (!is_usable_as_host(peer) || !names.emplace(peer, "").second) return "";
  if (!gang::can_replace_hosts_file() && !gang::resolver_has(names)) return "";
  const std::string own = gang::own_host_name();
  return is_usable_as_host(own) ? own : plan_.peers[plan_.node];
}

Status BatchNode::name_nodes(const wire::in_gang::Go& go, const std::string& folder) {
  std::vector<std::string> aliases = plan_.peers;
  for (const wire::NodeSite& site : go.sites) aliases.push_back(*site.host_name);
  for (std::string& alias : aliases)
    if (!is_usable_as_host(alias)) alias.clear();
  put_variable(job_, node_aliases_variable, joined(aliases, ","));
  if (std::ranges::count(aliases, "") > 0) return success();
  gang::HostAddresses names;
  for (std::size_t i = 0; i < aliases.size(); ++i) {
    // If machines have the same host name, each takes it for its own.
    if (i == go.sites.size()) names.emplace(aliases[i + plan_.node], go.sites[plan_.node].address);
    names.emplace(aliases[i], go.sites[i % go.sites.size()].address);
  }
  put_variable(job_, node_names_variable, joined(plan_.peers, ","));
  // A node that cannot replace the file has found all names through its resolver.
  if (gang::make_resolvable(names, folder) || !gang::can_replace_hosts_file()) return success();
  return Error{Code::io, "cannot create the job's hosts file in " + folder};
}

void BatchNode::forward_signals() const {
  for (const SignalRequest& request : read_signal_requests(fifo_.get()))
    run_on_first_node_(joined({remote_task_helper, "forward",
                               std::to_string(posix::to_cluster_signal(request.local_number)),
                               std::to_string(static_cast<int>(request.target))},
                              " "));
}

Status BatchNode::prepare(posix::Loop& loop, const wire::in_gang::Go& go,
                          const std::string& folder) {
  if (job_.argv.size() < 2 || job_.argv[1] != "__batch") return success();
  for (const Status& done : {link_batch_commands(folder, job_), name_nodes(go, folder),
                             put_hostname_stand_in(folder, job_, go.sites[plan_.node].address)})
    if (!done.ok()) return done;
  if (plan_.node == 0 || fifo_.valid()) return success();
  put_variable(job_, BatchContext::variable, "");
  Result<posix::Fd> fifo = open_signal_fifo(job_);
  if (!fifo.ok()) return fifo.error();
  fifo_ = std::move(fifo).value();
  Result<posix::Watch> watch =
      loop.watch(fifo_.get(), posix::Ready::read, [this] { forward_signals(); });
  if (!watch.ok()) return watch.error();
  watch_ = std::move(watch).value();
  return success();
}

}  // namespace gpl::slurm
