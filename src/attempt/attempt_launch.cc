#include "attempt/attempt_launch.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>

#include "attempt/caller_settings.h"
#include "attempt/grid_launch.h"
#include "attempt/rendezvous_port.h"
#include "attempt/requeue_policy.h"
#include "attempt/uv_stand_in.h"
#include "gpl/artifact/git_copy.h"
#include "gpl/attempt/attachments.h"
#include "gpl/attempt/device_ledger.h"
#include "gpl/attempt/docker_lifeline.h"
#include "gpl/attempt/job_port.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/config/configuration.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/suitable_devices.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/device_nodes.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"
#include "gpl/python/package.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::attempt {
namespace {

using Variables = std::map<std::string, std::string, std::less<>>;

bool is_inherited(std::string_view entry, const std::vector<std::string>& globs) {
  const std::string_view name = entry.substr(0, entry.find('='));
  if (name.empty() || name == entry || is_of_other_launcher(name)) return false;
  return name == "PATH" || name == "LANG" || name == "VIRTUAL_ENV" ||
         std::any_of(globs.begin(), globs.end(),
                     [&](const std::string& glob) { return probe::matches(glob, name); });
}

/// Of two with one name the first, as getenv(3).
void inherit(const EnvironmentSource& source, Variables& variables) {
  for (const std::string& entry : source.inherited)
    if (const std::size_t equals = entry.find('='); is_inherited(entry, source.forward))
      variables.try_emplace(entry.substr(0, equals), entry.substr(equals + 1));
}

void append_directories(std::string_view directories, std::string& path) {
  for (const std::string_view directory : split(directories, ':'))
    if (std::ranges::count(split(path, ':'), directory) == 0)
      path.append(path.empty() ? "" : ":").append(directory);
}

/// An image brings its own paths and settings, and its runtime provides the driver.
std::vector<EnvironmentVariable> worker_variables_for(const AttemptOrder& order,
                                                      const AttemptSite& site) {
  std::vector<EnvironmentVariable> variables = site.job_variables;
  // Only jobs of earlier releases have more than the address of their queue here.
  if (const SubmittingShell* shell = order.description.requirement.shell->get())
    variables.insert(variables.end(), shell->variables.begin(), shell->variables.end());
  if (*order.description.requirement.image)
    std::erase_if(variables, [](const auto& each) { return !config::is_gpu_setting(each.name); });
  return variables;
}

void choose_python(const EnvironmentSource& source, Variables& variables) {
  if (source.python_folder.empty()) return;
  // The caller may have put other programs before those of its active environment.
  const auto active = variables.find(source.python.name);
  if (std::ranges::count(source.of_caller, "PATH", &EnvironmentVariable::name) > 0 &&
      source.keeps_path_order && active != variables.end() &&
      active->second == source.python.value &&
      std::ranges::count(split(variables["PATH"], ':'), source.python_folder) > 0)
    return;
  variables["PATH"] = source.python_folder + ":" + variables["PATH"];
  variables.erase("VIRTUAL_ENV");  // the caller's: another one
  if (!source.python.name.empty()) variables[source.python.name] = source.python.value;
}

/// An activation script may have put the job's directories anywhere.
void add_unsent_folders(const EnvironmentSource& source, std::string_view workers_path,
                        std::string& path) {
  if (source.unsent_folders.empty()) return;
  const std::vector<std::string_view> all = split(path, ':');
  std::vector<std::string> entries(all.begin(), all.end());
  const auto first = std::ranges::find_if(entries, [&](const std::string& entry) {
    return has_word("/usr/local/bin /usr/bin /bin", entry) ||
           (std::ranges::count(split(workers_path, ':'), entry) > 0 &&
            entry != source.python.value + "/bin");
  });
  entries.insert(first, source.unsent_folders.begin(), source.unsent_folders.end());
  path = joined(entries, ":");
}

/// What the scripts of batch arrays read.
void name_task_as_slurm(const EnvironmentSource& source, Variables& variables) {
  variables["SLURM_ARRAY_JOB_ID"] = std::to_string(source.job.value);
  variables["SLURM_ARRAY_TASK_ID"] = std::to_string(source.task.value);
  for (EnvironmentVariable& each : slurm_variables_of(*source.array))
    variables[each.name] = std::move(each.value);
}

/// Tell what the environment at `root` is: a venv, conda's, or an installation that is neither.
struct PythonTests {
  std::string root;
  PathTest program;
  PathTest alias;  ///< `python` beside the program
  PathTest travelled;
  PathTest venv;
  PathTest conda;
};

/// Nothing unless the job was placed with an environment.
std::optional<PythonTests> python_tests_of(const AttemptOrder& order, const PeerOffer& offer) {
  const JobPython* own = order.description.requirement.python.get();
  const std::string& placed = order.allocation.environment;
  const std::string& root = own != nullptr && placed.empty() ? own->environment.root : placed;
  const auto known = std::ranges::find(offer.environments, root, &PythonEnvironment::root);
  if (root.empty() || (known == offer.environments.end() && own == nullptr)) return std::nullopt;
  const std::string program =
      known != offer.environments.end() ? known->python : root + "/bin/python3";
  return PythonTests{root,
                     {program, X_OK},
                     {program.substr(0, program.rfind('/')) + "/python", X_OK},
                     {placed + travelled_mark, F_OK},
                     {root + "/pyvenv.cfg", F_OK},
                     {root + "/conda-meta", F_OK}};
}

void find_python(const AttemptOrder& order, const AttemptSite& site, Groundwork& found) {
  const std::optional<PythonTests> tests = python_tests_of(order, site.offer);
  if (!tests) return;
  found.python = tests->program.first;
  found.is_python3_alone = !site.can_access(tests->alias) && site.can_access(tests->program);
  found.has_travelled = order.description.requirement.python && site.can_access(tests->travelled);
  if (site.can_access(tests->venv))
    found.python_root = {"VIRTUAL_ENV", tests->root};
  else if (site.can_access(tests->conda))
    found.python_root = {"CONDA_PREFIX", tests->root};
}

Status take_python(const AttemptOrder& order, const Groundwork& found, const AttemptFolder& attempt,
                   EnvironmentSource& source) {
  if (found.python.empty() && !order.allocation.environment.empty())
    return Error{Code::not_found, "the Python environment " + order.allocation.environment +
                                      " is no longer available on this machine"};
  source.python_folder = found.python.substr(0, found.python.rfind('/'));
  if (!found.uv_folder.empty()) source.python_folder.insert(0, found.uv_folder + ":");
  source.python = found.python_root;
  if (!found.is_python3_alone) return success();
  if (Status linked = attempt.link_python(found.python); !linked.ok()) return linked;
  source.python_folder += ":" + attempt.path() + "/bin";
  return success();
}

/// `.venv/bin/python` is that of the job's environment, wherever that is here.
void follow_python(const AttemptOrder& order, std::string& program) {
  const Boxed<JobPython>& own = order.description.requirement.python;
  if (!own || program.find('/') == std::string::npos) return;
  const std::string& root = own->environment.root;
  const std::string path =
      (std::filesystem::path(order.description.spec.folder) / program).lexically_normal();
  if (!path.starts_with(root + "/bin/")) return;
  program = order.allocation.environment.empty()
                ? path
                : order.allocation.environment + path.substr(root.size());
}

/// `/path/to/uv run` reaches the stand-in too, since the worker may have no uv at that path.
void use_uv_stand_in(const std::string& folder, const JobDescription& job,
                     std::vector<std::string>& words, std::vector<EnvironmentVariable>& variables) {
  if (words.size() < 2 || base_name(words[0]) != "uv" || words[1] != "run") return;
  // A task's own values may select other packages than the client has checked.
  const auto selects_by_task = [](const std::string& option, const std::string& next) {
    return (option.starts_with("--extra") || option.starts_with("--group") ||
            option.starts_with("--package")) &&
           (option.find('=') != option.npos ? option : next).find('{') != std::string::npos;
  };
  if (std::ranges::adjacent_find(job.spec.command, selects_by_task) == job.spec.command.end())
    variables.push_back({"_GPL_UV_CHECKED", "first"});
  if (words[0] != "uv") variables.push_back({"GPL_UV", std::exchange(words[0], folder + "/uv")});
}

/// What an environment that has travelled has to be told.
std::vector<EnvironmentVariable> variables_of_travelled(const std::string& root,
                                                        const std::string& folder) {
  std::vector<EnvironmentVariable> variables = {{"GPL_FOLDER", folder}, {"PYTHONNOUSERSITE", "1"}};
  // conda's libraries have these paths compiled in.
  for (const auto& [name, below] :
       {std::pair("SSL_CERT_FILE", "/ssl/cacert.pem"), std::pair("PYTHONTZPATH", "/share/zoneinfo"),
        std::pair("TERMINFO", "/share/terminfo")})
    if (::access((root + below).c_str(), R_OK) == 0) variables.push_back({name, root + below});
  return variables;
}

/// Adds the job's copies of the directories in the submitter's PYTHONPATH.
std::string with_staged_copies(std::string_view search_path, std::string_view copies,
                               const std::filesystem::path& directory) {
  const std::vector<std::string_view> originals = split(search_path, ':');
  const std::vector<std::string_view> places = split(copies, ':');
  std::vector<std::string> entries;
  for (std::size_t i = 0; i < originals.size(); ++i) {
    entries.emplace_back(originals[i]);
    if (i < places.size() && !places[i].empty())
      entries.insert(entries.end() - (places[i].starts_with("./") ? 1 : 0),
                     (directory / places[i]).lexically_normal());
  }
  return joined(entries, ":");
}

/// An isolated job runs under another account than its submitter, so it keeps that account's home.
Status add_secret(const wire::Secret& secret, bool is_isolated,
                  std::vector<EnvironmentVariable>& variables) {
  if (secret.name != environment_secret) {
    variables.push_back({secret.name, secret.value});
    return success();
  }
  Result<std::vector<EnvironmentVariable>> unpacked = unpack_environment(secret.value);
  if (!unpacked.ok()) return unpacked.error();
  for (EnvironmentVariable& each : unpacked.value())
    if (!is_isolated || (each.name != "HOME" && !each.name.starts_with("XDG_")))
      variables.push_back(std::move(each));
  return success();
}

/// Nested calls and Slurm's commands find this machine's peer through these variables.
void add_worker_directories(bool is_isolated, std::vector<EnvironmentVariable>& variables) {
  if (is_isolated) return;  // it finds the system worker like any user
  const char* home = std::getenv("HOME");
  for (const auto& [name, usual] :
       {std::pair("XDG_CONFIG_HOME", "/.config"), std::pair("XDG_STATE_HOME", "/.local/state")})
    if (const char* set = std::getenv(name); set != nullptr || home != nullptr)
      variables.push_back(
          {std::string("GPL_") + name, set != nullptr ? set : std::string(home) + usual});
}

/// `work` is the job's copy, as this process reaches it.
Result<std::vector<std::string>> whole_command(const JobSpec& spec, const std::string& work) {
  if (!*spec.has_long_command) return spec.command;
  const Result<posix::Fd> copy = posix::open_job_directory(work);
  if (!copy.ok()) return copy.error();
  const posix::Fd file = posix::open_job_path(copy.value().get(), std::string(command_path),
                                              O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  const auto bytes =
      file.valid() ? posix::read_bytes(file.get(), max_command_bytes + 1) : std::nullopt;
  if (!bytes) return posix::io_error("cannot read the job's command");
  if (bytes->size() > max_command_bytes || !bytes.value().ends_with('\0'))
    return Error{Code::invalid, "the job's command is damaged"};
  const std::vector<std::string_view> words = split(bytes.value(), '\0');
  return std::vector<std::string>(words.begin(), words.end() - 1);
}

std::vector<DeviceChoice> choices_of(const Allocation& allocation) {
  std::vector<DeviceChoice> choices;
  for (const DeviceClaim& claim : allocation.devices) choices.push_back(claim.device);
  return choices;
}

/// Each mpirun binds its ranks from core 0 upwards, which suits only a job that has all CPUs. A
/// gang's launcher has its own settings, and a plain run reserves no CPUs by default.
bool should_unbind_mpi(const JobDescription& job, const AttemptSite& site) {
  if (is_gang(job) || (!job.requirement.reserves_default_cpu() && !job.requirement.cpus))
    return false;
  return job.requirement.cpus.value_or(1) < site.offer.host.cpus;
}

/// Who has what `claim` needs, by the rule that jobs are placed by; "": nobody.
std::string obstacle_of(const DeviceClaim& claim, const AttemptSite& site, Accelerator device,
                        const std::vector<DeviceHold>& holds) {
  std::erase_if(device.partitions,
                [&](const Partition& slice) { return slice.uuid != claim.device.slice; });
  // What processes outside gpl used when it was last looked.
  device.memory_used_bytes.reset();
  device.outside_bytes->reset();
  device.foreign_holds->clear();  // `holds` has the current ones
  device.when_busy = BusyGpus::automatic;
  // Whoever has it has it, also while it cannot be given to a job, or is known by its number alone.
  device.usable = true;
  device.outage = DeviceOutage::none;
  device.drained = false;
  if (device.uuid.empty()) device.uuid = device.id;
  Requirement asked;
  asked.gpus = 1;
  asked.kind = device.kind;
  asked.gpu_share = claim.shared_memory_bytes.has_value();
  asked.gpu_memory_bytes = claim.shared_memory_bytes;
  PeerView here;
  here.host = site.offer.host;
  here.accelerators = {std::move(device)};
  here.holds = holds;
  here.reported_at = posix::wall_clock();
  Fit fit = judge(asked, here, *here.reported_at);
  if (!fit.fits() && !fit.reasons.front().passes) {
    // Its memory is not known any more: only who does not share it is in the way.
    asked.gpu_memory_bytes.reset();
    fit = judge(asked, here, *here.reported_at);
  }
  return fit.fits() ? "" : fit.reasons.front().holder;
}

DeviceHold hold_of(const AttemptOrder& order, const AttemptSite& site) {
  DeviceHold hold;
  hold.holder = name_of_job(order.job) + site.owner;
  if (order.description.spec.calls) hold.holder += "'s interpreter";
  hold.since = posix::wall_clock();
  const auto& limit = order.description.spec.time_limit;
  if (limit) hold.ends_by = *hold.since + *limit;
  return hold;
}

/// Completes the sentence "waiting for ...".
std::string reservation_failure(const Error& error) {
  return "a GPU reservation (" + error.message + ")";
}

DeviceTry in_the_way(std::string what) { return {{}, std::move(what)}; }

DeviceTry take_allocated(const AttemptOrder& order, const AttemptSite& site,
                         const DeviceLedger& ledger) {
  DeviceTry tried;
  for (const DeviceClaim& claim : order.allocation.devices) {
    const Accelerator* device = find_device(site.offer.accelerators, claim.device);
    if (device == nullptr) return in_the_way("a device that is no longer present on this machine");
    const std::vector<DeviceHold> holds = ledger.obstacles({*device}, site.options.state_folder);
    const std::string holder = obstacle_of(claim, site, *device, holds);
    if (!holder.empty()) return in_the_way(device->id + ", which is in use by " + holder);
    Result<std::vector<posix::Fd>> locks =
        ledger.take({{claim.device}, claim.shared_memory_bytes, std::nullopt}, {*device},
                    hold_of(order, site), holds, site.options.state_folder);
    if (!locks.ok()) return in_the_way(reservation_failure(locks.error()));
    for (posix::Fd& lock : locks.value()) tried.locks.push_back(std::move(lock));
  }
  return tried;
}

/// The devices of which any one would let the job start. A job that needs several has none,
/// because two such jobs could each claim a part.
std::vector<DeviceChoice> awaited_devices(const AttemptOrder& order, const AttemptSite& site) {
  if (order.allocation.devices.size() == 1) return {order.allocation.devices.front().device};
  const Requirement& asked = order.description.requirement;
  if (!order.allocation.devices.empty() || asked.gpus != 1) return {};
  PeerView here = view_of(site.offer);
  here.reported_at = posix::wall_clock();
  return suitable_devices(asked, here, *here.reported_at);
}

/// Another cluster's next job starts too soon for a process that polls the lock.
void claim_turns(const AttemptOrder& order, const AttemptSite& site, const DeviceLedger& ledger,
                 DeviceTurns& turns) {
  DeviceTurns before = std::exchange(turns, {});
  const std::string_view keeper = site.options.state_folder;
  for (const DeviceChoice& choice : awaited_devices(order, site)) {
    const Accelerator* device = find_device(site.offer.accelerators, choice);
    if (device == nullptr) continue;
    if (auto kept = before.extract(device->id)) {
      (void)::futimens(kept.mapped().get(), nullptr);
      turns.insert(std::move(kept));
    } else if (!ledger.holds({*device}, keeper).empty()) {
      Result<posix::Fd> claim =
          ledger.claim_turn(*device, choice.slice, "waiting " + name_of_job(order.job), keeper);
      if (claim.ok()) turns.emplace(device->id, std::move(claim).value());
    }
  }
}

/// For trees without a layout. On a machine without git, programs must still find that it is
/// missing.
void use_git_wrapper(const std::string& staged_files, posix::Command& command) {
  if (!posix::value_in(command.environment, "GPL_GIT_COMMIT")) return;
  const std::string directory = std::string("/") + artifact::GitCopy::wrapper_directory;
  if (::access((staged_files + directory).c_str(), F_OK) != 0) return;
  posix::Command git = command;
  git.argv = {"git"};
  if (posix::find_program(git).failure.errno_value != 0) return;
  for (std::string& variable : command.environment)
    if (variable.starts_with("PATH="))
      variable.insert(variable.find('=') + 1, command.working_folder + directory + ":");
}

/// The directives of a batch script can name paths elsewhere in the project, which are absolute.
std::optional<PathTest> batch_project_test(const JobSpec& spec) {
  const BatchScript* batch = spec.batch->get();
  if (batch == nullptr || project_levels(spec) == 0) return std::nullopt;
  const std::string top(ancestor_of(spec.folder, project_levels(spec)));
  for (const std::string* path : {&batch->directory, &batch->output, &batch->error})
    if (path->starts_with(top)) return PathTest{top, real_directory_test};
  return std::nullopt;
}

/// On a machine without the project, those paths refer to the job's copy.
BatchScript batch_script_of(const JobDescription& job, const AttemptSite& site) {
  BatchScript batch = **job.spec.batch;
  const std::optional<PathTest> project = batch_project_test(job.spec);
  if (!project || (!*job.requirement.same_path && site.can_access(*project))) return batch;
  const auto is_inside = [&](const std::string& path) {
    return (path + "/").starts_with(project->first + "/");
  };
  const std::filesystem::path base =
      (std::filesystem::path(job.spec.folder) / batch.directory).lexically_normal();
  if (!is_inside(base)) return batch;
  batch.directory = base.lexically_relative(job.spec.folder);
  for (std::string* path : {&batch.output, &batch.error})
    if (is_inside(*path)) *path = std::filesystem::path(*path).lexically_relative(base);
  return batch;
}

/// Turns a script's name and arguments into the command that calls slurm::be_batch_script.
void wrap_batch_script(const BatchScript& batch, const std::string& work_folder,
                       std::vector<std::string>& words) {
  words.front() = work_folder + "/" + std::string(script_path);
  words.insert(words.begin(),
               {posix::own_program(), "__batch", batch.directory, batch.output, batch.error,
                batch.appends ? "append" : "truncate", std::to_string(batch.tasks),
                std::to_string(batch.cpus_per_task), std::to_string(batch.gpus_per_task)});
}

}  // namespace

Result<DeviceEnvironment> device_variables(const AttemptOrder& order, const PeerOffer& offer,
                                           OtherCards other_cards) {
  const std::vector<DeviceChoice> chosen = choices_of(order.allocation);
  Result<DeviceEnvironment> variables = device_environment(chosen, offer.accelerators, other_cards);
  if (variables.ok()) return variables;
  const auto is_lost = [&](const DeviceChoice& choice) {
    const Accelerator* card = find_device(offer.accelerators, choice);
    return card == nullptr || !card->usable;
  };
  // Another card's outage can make the index of a card without a UUID ambiguous.
  const auto has_outage = [](const Accelerator& card) {
    return *card.outage != DeviceOutage::none;
  };
  if (std::ranges::any_of(chosen, is_lost) || std::ranges::any_of(offer.accelerators, has_outage))
    return Error{Code::busy, variables.error().message};
  return variables;
}

std::vector<PathTest> path_tests_of(const AttemptOrder& order, const AttemptSite& site) {
  std::vector<PathTest> tests;
  if (!site.groundwork.contains({order.fence.placing(), order.allocation.environment}))
    if (const std::optional<PythonTests> python = python_tests_of(order, site.offer))
      tests = {python->program, python->alias, python->travelled, python->venv, python->conda};
  if (*order.description.requirement.image) {
    static const std::string home = probe::current_user().home;
    tests.emplace_back(home, F_OK);
    for (const auto& [name, value] : order.description.spec.env)
      if (name == "HOME" || name == "TMPDIR") tests.emplace_back(value, F_OK);
  }
  const JobLayout& layout = layout_of(order.description.spec);
  if (!layout.identity->empty()) {
    const std::string top(ancestor_of(order.description.spec.folder, layout.project_levels));
    tests.insert(tests.end(), {test_of({top, *layout.identity}), {top, real_directory_test}});
  }
  std::ranges::transform(*layout.links, std::back_inserter(tests), test_of);
  if (auto project = batch_project_test(order.description.spec))
    tests.push_back(*std::move(project));
  std::erase_if(tests, [&](const PathTest& each) {
    return each.first.starts_with(site.options.state_folder + "/");
  });
  return tests;
}

const Groundwork& groundwork_of(const AttemptOrder& order, AttemptSite& site) {
  constexpr std::size_t most_kept = 256;
  // The calls of a slot have the same requirement.
  const AttemptId first = order.gate.is_default() ? order.fence.attempt : *order.slot;
  const std::pair placing(PlacingName{order.fence.epoch, first}, order.allocation.environment);
  if (const auto known = site.groundwork.find(placing); known != site.groundwork.end())
    return known->second;
  if (site.groundwork.size() == most_kept) site.groundwork.erase(site.groundwork.begin());
  Groundwork& found = site.groundwork[placing];
  for (std::string& entry : probe::own_environment())
    if (is_inherited(entry, site.options.forward_env)) found.inherited.push_back(std::move(entry));
  find_python(order, site, found);
  const Boxed<JobPython>& python = order.description.requirement.python;
  if (python && *python->serves_uv && found.python_root.name == "VIRTUAL_ENV")
    found.uv_folder = install_uv_stand_in(site.options.state_folder).value_or("");
  return found;
}

Result<posix::Command> command_of(const AttemptOrder& order, AttemptSite& site,
                                  const std::vector<wire::Secret>& secrets,
                                  const std::string& temp_folder, const AttemptFolder& attempt,
                                  const std::string& staged_files, OtherCards other_cards,
                                  std::uint16_t port, const std::optional<JobAccount>& account) {
  const std::string work_folder = job_directory_in(
      order.description.checkpoint ? locate_work(attempt.path()) : attempt.work_path(),
      order.description.spec);
  const PeerOffer& offer = site.offer;
  const JobSpec& spec = order.description.spec;
  if (spec.command.empty()) return Error{Code::invalid, "the job has no command"};
  const std::string& folder = spec.staging == StagingMode::none ? spec.folder : work_folder;
  Result<DeviceEnvironment> devices = device_variables(order, offer, other_cards);
  if (!devices.ok()) return std::move(devices).error();
  EnvironmentSource source;
  const Groundwork& found = groundwork_of(order, site);
  if (Status taken = take_python(order, found, attempt, source); !taken.ok())
    return std::move(taken).error();
  source.inherited = found.inherited;
  source.forward = site.options.forward_env;
  source.tools_path = *order.tools_path;
  source.of_worker = worker_variables_for(order, site);
  if (found.has_travelled)
    source.asked = variables_of_travelled(order.allocation.environment, folder);
  source.asked.insert(source.asked.end(), spec.env.begin(), spec.env.end());
  for (auto& [name, value] : source.asked)
    if (*spec.python_path && name == "PYTHONPATH")
      value = with_staged_copies(value, **spec.python_path, folder);
  if (Status applied = apply_caller_state(order, site.options.state_folder, source); !applied.ok())
    return applied.error();
  if (const Boxed<JobPython>& own = order.description.requirement.python;
      own && *own->has_import_hook && !found.has_travelled)
    source.import_hook = folder + "/" + std::string(import_hook_directory);
  if (port != 0) {
    for (EnvironmentVariable& each : source.asked) each.value = with_port(each.value, port);
    // Last, because a .env file often sets PORT.
    for (const char* name : {"PORT", "GPL_PORT"})
      source.asked.push_back({name, std::to_string(port)});
  }
  Result<std::vector<std::string>> whole = whole_command(spec, staged_files);
  if (!whole.ok()) return std::move(whole).error();
  std::vector<std::string> words = std::move(whole).value();
  // The peer leaves them in the order only if the attempt resumes.
  if (order.description.checkpoint)
    words.append_range(*order.description.checkpoint->resume_arguments);
  if (const Grid* grid = grid_of(order.description))
    if (Status applied = apply_grid_values(*grid, array_task_of(order.fence.task), staged_files,
                                           words, source.asked);
        !applied.ok())
      return applied.error();
  if (order.description.has_lines) {
    Result<std::string> line = apply_line(order.description, array_task_of(order.fence.task),
                                          staged_files, words, source.asked);
    if (!line.ok()) return std::move(line).error();
    source.line = std::move(line).value();
  }
  for (const wire::Secret& secret : secrets)
    if (Status added = add_secret(secret, account.has_value(), source.asked); !added.ok())
      return added.error();
  static const probe::User user = probe::current_user();
  source.user = account ? probe::User{account->uid, account->name, account->home, "/bin/sh"} : user;
  source.temp_folder = temp_folder;
  source.devices = std::move(devices).value();
  // Packages omit their GPU code if their build sees no card.
  if (is_build(order.description) && order.allocation.devices.empty() &&
      other_cards == OtherCards::accessible)
    source.devices = {};
  const std::vector<DeviceChoice> chosen = choices_of(order.allocation);
  add_card_identities(chosen, offer.accelerators,
                      probe::render_nodes_of(chosen, offer.accelerators), source.devices);
  source.cpus = default_threads(order.description, offer);
  source.keeps_path_order = !spec.calls;
  // A job that this one submits must not take the default for the user's choice.
  if (source.cpus &&
      std::ranges::count(source.of_caller, "OMP_NUM_THREADS", &EnvironmentVariable::name) == 0)
    source.asked.push_back({"_GPL_THREADS", std::to_string(*source.cpus)});
  source.unbinds_mpi = should_unbind_mpi(order.description, site);
  source.job = order.job;
  source.task = array_task_of(order.fence.task);
  source.try_number = order.try_number;
  source.peer = offer.name;
  const JobDescription& job = order.description;
  source.array = std::get_if<Array>(&job.shape);
  if (port != 0)
    for (std::string& word : words) word = with_port(word, port);
  const std::vector<EnvironmentVariable> of_slurm =
      slurm::slurm_variables(job, offer.name, folder, temp_folder);
  source.asked.insert(source.asked.begin(), of_slurm.begin(), of_slurm.end());
  std::ranges::move(requeue_variables(order, temp_folder), std::back_inserter(source.asked));
  follow_python(order, words.front());
  if (!found.uv_folder.empty()) use_uv_stand_in(found.uv_folder, job, words, source.asked);
  if (!is_gang(job)) {
    std::vector<std::string> inherited = found.inherited;
    for (const auto& [name, value] : source.of_caller)
      if (name.starts_with("MASTER_")) inherited.push_back(joined({name, value}, "="));
    const std::vector<EnvironmentVariable> ports = assign_rendezvous_port(spec, inherited, words);
    source.asked.insert(source.asked.begin(), ports.begin(), ports.end());
    add_accelerate_config(source, words);
  }
  if (spec.calls) {
    const Result<std::string> package = python::package_site(site.options.state_folder);
    if (!package.ok()) return package.error();
    words = {"python3", package.value() + "/gpulayer/_runner.py"};
    source.asked.push_back({"GPL_CALLS", hex_of_bytes(*spec.calls)});
  }
  if (spec.calls || *spec.batch || *order.description.requirement.shell)
    add_worker_directories(account.has_value(), source.asked);
  const std::string own_program = *job.requirement.image ? program_in_image : posix::own_program();
  if (*spec.is_session) {
    words = {own_program, "__dev", *job.requirement.image ? "image" : "host", spec.name};
    source.asked.push_back({"GPL_SESSION", temp_folder + "/session"});
  }
  if (*spec.batch) wrap_batch_script(batch_script_of(job, site), work_folder, words);
  if (is_build(job)) words.front() = posix::own_program();
  if (is_gang(job)) words.insert(words.begin(), {own_program, "__node"});
  if (is_gang(job) && project_levels(spec) > 0)
    source.asked.push_back(
        {"_GPL_PROJECT", std::string(ancestor_of(folder, project_levels(spec)))});
  if (source.line && *job.line_use == LineUse::argument) words.push_back(*source.line);
  if (source.line == "" && *spec.skips_empty_lines) words = {"/bin/sh", "-c", ":"};
  posix::Command command{std::move(words), job_environment(source), folder, 0, account};
  if (!*job.requirement.image && !*spec.layout) use_git_wrapper(staged_files, command);
  return command;
}

std::vector<std::string> job_environment(const EnvironmentSource& source) {
  Variables variables;
  inherit(source, variables);
  std::string driver_path;
  for (const auto& [name, value] : source.of_worker)
    (name == "LD_LIBRARY_PATH" ? driver_path : variables[name]) = value;
  variables.try_emplace("PATH", "/usr/local/bin:/usr/bin:/bin");
  variables["HOME"] = source.user.home;
  variables["USER"] = source.user.name;
  variables["SHELL"] = source.user.shell;
  if (source.cpus) variables["OMP_NUM_THREADS"] = std::to_string(*source.cpus);
  for (const auto& [name, value] : source.of_caller) {
    const auto is_forwarded = [&](const std::string& glob) { return probe::matches(glob, name); };
    const auto [entry, is_new] = variables.try_emplace(name, value);
    if (!is_new && std::ranges::none_of(source.forward, is_forwarded)) entry->second = value;
  }
  variables["TMPDIR"] = source.temp_folder;
  variables["PYTHONUNBUFFERED"] = "1";
  variables["GPL_JOB_ID"] = std::to_string(source.job.value);
  variables["GPL_TASK_ID"] = std::to_string(source.task.value);
  variables["GPL_ATTEMPT"] = std::to_string(source.try_number);
  if (source.line) variables["GPL_TASK_LINE"] = *source.line;
  if (source.array != nullptr) name_task_as_slurm(source, variables);
  variables["GPL_PEER"] = source.peer;
  for (const std::string& name : source.devices.unset) variables.erase(name);
  for (const auto& [name, value] : source.devices.set) variables[name] = value;
  const std::string workers_path = variables["PATH"];
  if (!source.tools_path.empty())
    append_directories(std::exchange(variables["PATH"], source.tools_path), variables["PATH"]);
  choose_python(source, variables);
  for (const EnvironmentVariable& asked : source.asked) variables[asked.name] = asked.value;
  add_unsent_folders(source, workers_path, variables["PATH"]);
  if (!source.accelerate_folder.empty())
    variables["PATH"].insert(0, source.accelerate_folder + ":");
  if (source.unbinds_mpi) {
    variables.try_emplace("OMPI_MCA_hwloc_base_binding_policy", "none");
    if (!variables.contains("PRTE_MCA_bindto"))  // the newer name of this setting
      variables.try_emplace("PRTE_MCA_hwloc_default_binding_policy", "none");
    if (const auto own = variables.lower_bound("I_MPI_PIN");
        own == variables.end() || !own->first.starts_with("I_MPI_PIN"))
      variables["I_MPI_PIN"] = "0";
  }
  if (!source.import_hook.empty()) {
    std::string& path = variables["PYTHONPATH"];
    path.insert(0, source.import_hook + (path.empty() ? "" : ":"));
  }
  if (!driver_path.empty()) append_directories(driver_path, variables["LD_LIBRARY_PATH"]);

  std::vector<std::string> entries;
  entries.reserve(variables.size());
  for (const auto& [name, value] : variables) {
    entries.emplace_back().reserve(name.size() + 1 + value.size());
    entries.back().append(name).append("=").append(value);
  }
  return entries;
}

DeviceTry take_devices(const AttemptOrder& order, const AttemptSite& site, DeviceTurns& turns) {
  if (order.allocation.devices.empty()) return {};
  const Result<DeviceLedger> ledger = DeviceLedger::open(site.options.lock_folders);
  if (!ledger.ok()) return in_the_way(reservation_failure(ledger.error()));
  const Result<posix::Fd> turn = ledger.value().begin_placing();
  if (!turn.ok()) return in_the_way(reservation_failure(turn.error()));
  DeviceTry tried = take_allocated(order, site, ledger.value());
  if (!tried.obstacle.empty()) {
    claim_turns(order, site, ledger.value(), turns);
    return tried;
  }
  if (posix::Fd protection = ledger.value().protect_holds(); protection.valid())
    tried.locks.push_back(std::move(protection));
  return tried;
}

}  // namespace gpl::attempt
