#include "peer/execution/job_pythons.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include <algorithm>
#include "gpl/attempt/attempt_run.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/privileges.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/python_env.h"

namespace gpl::peer {
namespace {

using artifact::EntryType;

/// Checking an environment takes up to three trips to the pool, and a series of calls takes a few
/// milliseconds for each. No installer finishes in this time.
constexpr Duration share_among_calls_for = milliseconds(50);

/// Folders stay open until all is in them.
void without_writing(artifact::Manifest& manifest) {
  for (artifact::TreeEntry& entry : manifest.entries) {
    if (entry.type == EntryType::file) entry.mode &= 0555U;
    if (entry.type == EntryType::directory) entry.mode = 0755;
  }
}

/// Makes a virtual environment of it (PEP 405).
Status add_interpreter(int root, const std::string& interpreter, const std::string& minor) {
  const std::string home = interpreter.substr(0, interpreter.rfind('/'));
  if (Status made = posix::replace_file_at(
          root, "pyvenv.cfg",
          "home = " + home + "\ninclude-system-site-packages = false\nversion = " + minor + "\n");
      !made.ok())
    return made;
  ::mkdirat(root, "bin", 0755);
  const posix::Fd bin(::openat(root, "bin", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  for (const std::string& name : {std::string("python"), std::string("python3"), "python" + minor})
    if (::symlinkat(interpreter.c_str(), bin.get(), name.c_str()) != 0)
      return posix::io_error("cannot create bin/" + name);
  return success();
}

/// Bytecode does not travel, and is compiled once: each __pycache__ leads out of what is read-only,
/// into `caches`.
Status add_bytecode_folders(int root, const artifact::Manifest& manifest,
                            const std::string& caches) {
  std::set<std::string> folders;
  for (const artifact::TreeEntry& entry : manifest.entries)
    if (entry.path.ends_with(".py"))
      folders.insert(entry.path.substr(0, entry.path.rfind('/') + 1));
  if (Status made = posix::make_folders(caches, 0700); !made.ok()) return made;
  for (const std::string& folder : folders) {
    const std::string cache = caches + "/" + artifact::digest_of(folder).hex().substr(0, 16);
    if ((::mkdir(cache.c_str(), 0700) != 0 && errno != EEXIST) ||
        (::symlinkat(cache.c_str(), root, (folder + "__pycache__").c_str()) != 0 &&
         errno != EEXIST))
      return posix::io_error("cannot create " + cache);
  }
  return success();
}

/// `interpreter`: this machine's; "": the tree has one, conda's in its place or uv's in
/// `interpreter`.
artifact::UnpackedTrees::Form python_form(const JobPython& python, const std::string& interpreter) {
  const auto finish = [=](const artifact::Manifest& manifest, const std::string& made,
                          const std::string& path) -> Status {
    const Result<posix::Fd> opened = posix::open_folder(made);
    if (!opened.ok()) return opened.error();
    const int root = opened.value().get();
    const std::string minor = minor_of(python.environment.python_version);
    Status done = posix::replace_file_at(root, attempt::travelled_mark + 1, "");
    if (done.ok() && ::faccessat(root, "conda-meta", F_OK, 0) == 0)
      done = probe::relocate_conda(made, python.environment.root, path);
    else if (done.ok())
      done = add_interpreter(
          root, interpreter.empty() ? path + "/interpreter/bin/python" + minor : interpreter,
          minor);
    if (done.ok())
      done = add_bytecode_folders(root, manifest, path + artifact::UnpackedTrees::beside);
    for (const artifact::TreeEntry& entry : manifest.entries)
      if (entry.type == EntryType::directory) (void)!::fchmodat(root, entry.path.c_str(), 0555, 0);
    ::utimensat(root, attempt::travelled_mark + 1, nullptr, 0);
    return done;
  };
  // Root may install there where it cannot be mounted read-only.
  const auto is_intact = [site = "/lib/python" + minor_of(python.environment.python_version) +
                                 "/site-packages"](const std::string& path) {
    std::error_code none;
    return std::filesystem::last_write_time(path + site, none) <=
           std::filesystem::last_write_time(path + attempt::travelled_mark, none);
  };
  // Earlier releases unpacked conda environments without relocating them, under the name for "".
  const std::string origin = interpreter.empty() ? python.environment.root : interpreter;
  return {"py" + artifact::digest_of(origin).hex().substr(0, 6), without_writing, finish, is_intact,
          true};
}

}  // namespace

bool JobPythons::is_offered(const std::string& root) const {
  const std::optional<PeerOffer>& machine = deps_.lender.probed();
  return machine && std::ranges::count(machine->environments, root, &PythonEnvironment::root) > 0;
}

/// Requests that arrive during a reading share the next one.
void JobPythons::read(const std::string& folder, Read told) {
  const auto [waiting, is_first] = waiting_reads_.try_emplace(folder);
  waiting->second.push_back(std::move(told));
  if (is_first) start_reading(folder);
}

/// A job asks twice, when it is submitted and when it begins, and a shell's loop all the time.
void JobPythons::start_reading(const std::string& folder) {
  constexpr Duration holds_for = seconds(2);
  const Moment now = deps_.local.loop.now();
  const bool is_fresh = last_read_.folder == folder && now - last_read_.at < holds_for;
  // A submitter chose the path, which may lead into the worker's files or another owner's.
  const bool is_untrusted = posix::isolates_jobs() && !is_offered(folder);
  deps_.pool.ask(
      ticket_,
      [read = is_fresh ? last_read_ : Reading{folder, now}, now, is_untrusted]() mutable {
        const std::int64_t stamp = read.python.stamp;
        read.python = attempt::read_environment(read.folder, std::move(read.python), is_untrusted);
        if (read.python.stamp != stamp || stamp == -1) read.at = now;
        return read;
      },
      [this, waiters = std::exchange(waiting_reads_.at(folder), {})](Reading read) {
        last_read_ = std::move(read);
        for (const Read& told : waiters) told(last_read_.python.found);
        if (waiting_reads_.at(last_read_.folder).empty())
          waiting_reads_.erase(last_read_.folder);
        else
          start_reading(last_read_.folder);
      },
      Pool::Length::lengthy);
}

/// What was offered may have changed since: it is read once more.
void JobPythons::find(const AttemptOrder& order, bool again, Told told) {
  const JobId job = order.job;
  Search& search = searches_[job];
  search.waiters.push_back(std::move(told));
  if (search.waiters.size() > 1) return;
  const JobPython& python = *order.description.requirement.python;
  if (order.description.spec.calls && !again) {
    const Moment now = deps_.local.loop.now();
    const ContentId tree = tree_of(order.description, DataSet::Kind::python);
    if (const auto& recent = recent_search_;
        recent && now - recent->at < share_among_calls_for && recent->tree == tree &&
        recent->offered == order.allocation.environment && recent->python == python)
      return recent->found.is_unpacked ? bring(job, again, recent->found)
                                       : tell(job, recent->found);
    search.to_share = {python, order.allocation.environment, tree, now};
  }
  const bool is_callers = python.peer == hex(deps_.local.identity.peer.value);
  read(is_callers ? python.environment.root : order.allocation.environment,
       search.ticket.guard([=, this](const std::optional<PythonEnvironment>& here) {
         if (here && have_same_packages(*here, python.environment))
           return tell(job, Found{here->root});
         if (python.travels) return bring(job, again);
         const std::string changed = "the packages of " + python.environment.name + " on " +
                                     deps_.local.identity.name +
                                     " have changed since the job was submitted";
         // Who installs something in their own would not thank for a queue that fails.
         if (here && is_callers)
           return tell(
               job, Found{here->root, "gpl: " + changed + ". The job uses the current packages\n"});
         tell(job, Error{Code::unsupported, changed + ". Submit the job again"});
       }));
}

void JobPythons::bring(JobId id, bool again, const std::optional<Found>& unpacked) {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(id) : nullptr;
  if (job == nullptr || job->has_ended())
    return tell(id, Error{Code::busy, "the job has ended or its state is unavailable"});
  const ContentId tree = tree_of(*job->description, DataSet::Kind::python);
  Search& search = searches_.at(id);
  search.pin = deps_.trees.bring(
      *job, {tree}, again,
      search.ticket.guard([=, this, description = job->description](const Status& brought) {
        if (!brought.ok()) return tell(id, brought.error());
        if (unpacked) return tell(id, *unpacked);
        unpack(searches_.at(id).ticket, *description->requirement.python, tree,
               [this, id](const Result<Found>& found) { tell(id, found); });
      }));
}

void JobPythons::unpack(const Ticket& ticket, const JobPython& python, const ContentId& tree,
                        const Told& told) {
  const std::optional<PeerOffer>& here = deps_.lender.probed();
  if (!here) return told(Error{Code::busy, "this machine has not been probed yet"});
  const PythonEnvironment* base = interpreter_for(python, here->environments);
  std::string remark;
  if (!python.has_interpreter && base != nullptr && *base->lacks_headers &&
      python.environment.frameworks.contains("torch"))
    remark = "gpl: warning: torch.compile will fail on " + deps_.local.identity.name +
             ", because its Python " + minor_of(base->python_version) +
             " has no Python.h. On Debian and Ubuntu, install python3-dev there\n";
  deps_.pool.ask(
      ticket,
      [python, tree, base = base != nullptr ? base->python : "", wanted = ticket.watch(),
       &unpacked = deps_.unpacked]() -> Result<std::string> {
        std::error_code gone;
        const std::string interpreter =
            python.has_interpreter ? "" : std::filesystem::canonical(base, gone).string();
        if (gone)
          return Error{Code::unsupported, "Python " + minor_of(python.environment.python_version) +
                                              " is no longer installed"};
        Result<std::string> root =
            unpacked.unpack(*artifact::Digest::from_bytes(tree), python_form(python, interpreter),
                            [&] { return wanted.expired(); });
        // Only now, because macOS cannot rename a read-only directory.
        if (root.ok()) ::chmod(root.value().c_str(), 0500);
        return root;
      },
      [told, remark](const Result<std::string>& root) {
        told(root.ok() ? Result<Found>(Found{root.value(), remark, true}) : root.error());
      },
      Pool::Length::lengthy);
}

void JobPythons::unpack_tools(const ToolEnvironment& tools, const ContentId& tree, Told told) {
  JobPython as_python;
  as_python.environment.root = tools.root;
  if (!unpacking_tools_) unpacking_tools_.emplace(deps_.pool);
  unpacking_tools_->ask(
      [form = python_form(as_python, ""), tree, ends = ends_,
       &unpacked = deps_.unpacked]() -> Result<Found> {
        const Result<std::string> root = unpacked.unpack(*artifact::Digest::from_bytes(tree), form,
                                                         [&] { return ends->load(); });
        if (!root.ok()) return root.error();
        ::chmod(root.value().c_str(), 0500);
        return Found{root.value(), "", true};
      },
      std::move(told), Pool::Length::lengthy);
}

void JobPythons::tell(JobId job, const Result<Found>& found) {
  const auto search = searches_.extract(job);
  if (std::optional<RecentSearch>& shared = search.mapped().to_share; shared && found.ok()) {
    shared->found = found.value();
    recent_search_ = std::move(shared);
  }
  for (const Told& told : search.mapped().waiters) told(found);
}

/// The tasks of an array arrive in quick succession, and share one activation.
void JobPythons::activate(std::string root, std::string extra_script,
                          const std::optional<Isolation>& isolation, bool is_call,
                          Activated activated) {
  if (const auto& recent = recent_activation_;
      is_call && recent && deps_.local.loop.now() - recent->at < share_among_calls_for &&
      recent->request.is_for(root, extra_script, isolation))
    return activated(recent->activation);
  if (batch_ && batch_->is_for(root, extra_script, isolation))
    return batch_->waiters.push_back(std::move(activated));
  if (::access((root + "/conda-meta").c_str(), F_OK) != 0) return activated({});
  activate_batch();
  batch_ = {std::move(root), std::move(extra_script), isolation, {std::move(activated)}};
  deps_.local.loop.at_end_of_turn(ticket_.guard([this] { activate_batch(); }));
}

void JobPythons::activate_batch() {
  static constexpr Duration holds_for = seconds(2);
  if (!batch_) return;
  ActivationBatch batch = *std::exchange(batch_, std::nullopt);
  RecentActivation recent{{batch.root, batch.script, batch.isolation, {}}, deps_.local.loop.now()};
  if (!activating_) activating_.emplace(deps_.pool);
  activating_->ask(
      [last = last_activation_, root = std::move(batch.root), script = std::move(batch.script),
       globs = deps_.forward_env, isolation = std::move(batch.isolation)] {
        const auto account = isolation ? std::optional(isolation->account) : std::nullopt;
        const std::string stamp = probe::activation_stamp(root);
        if (last->root != root || last->script != script || last->stamp != stamp ||
            last->account != account || posix::boot_clock() - last->at >= holds_for)
          *last = {root,
                   script,
                   stamp,
                   isolation ? attempt::activate_conda_as(*isolation, root, script, globs)
                             : probe::activate_conda(root, script, globs),
                   posix::boot_clock(),
                   account};
        return last->activation;
      },
      [this, recent = std::move(recent),
       waiters = std::move(batch.waiters)](const probe::Activation& activation) {
        recent_activation_.emplace(recent).activation = activation;
        for (const Activated& waiter : waiters) waiter(activation);
      },
      Pool::Length::lengthy);
}

void JobPythons::give_up(JobId job) {
  if (const auto search = searches_.extract(job); !search.empty())
    deps_.pulls.release(search.mapped().pin);
}

}  // namespace gpl::peer
