// gpl python: the package gpulayer, and its way to the cluster.
#include "commands.h"
#include "gpl/bridge/call_queries.h"
#include "gpl/bridge/package_server.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"
#include "gpl/python/package.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow python_rows[] = {
    {"install", Kind::flag, "", "Options:",
     "install into the active Python environment, or else into your user site-packages for "
     "python3"},
    {"path", Kind::flag, "", "Options:", "print a directory to add to PYTHONPATH instead"},
    {"serve", Kind::flag, "",
     "Used internally by the package:", "run the calls received on standard input"},
    {"local", Kind::flag, "",
     "Used internally by the package:", "with --serve: use the private queue"},
    {"detach", Kind::flag, "",
     "Used internally by the package:", "with --serve: the calls outlive this process"},
    {"no-default", Kind::list, "KEY",
     "Used internally by the package:", "with --serve: as in 'gpl run'"},
    {"result", Kind::value, "JOB",
     "Used internally by the package:", "print the serialized result of a call"},
    {"locate", Kind::value, "JOB",
     "Used internally by the package:", "report whether a call's large result can be downloaded"},
    {"await", Kind::value, "JOB",
     "Used internally by the package:", "wait for a call that the current job has spawned"},
    peers_row,
};

constexpr const char* python_help_head =
    R"help(Install gpulayer, the Python package that runs functions as gpl jobs.

  gpl python --install
  PYTHONPATH=$(gpl python --path) python3 train.py

Usage: gpl python --install|--path

The package is built into gpl. Install it only where your Python program runs;
workers do not need it. Install it again after you upgrade gpl. For the API, see
'man 3 gpulayer'.
)help";

Result<std::string> site_to_install_in() {
  if (const auto active = probe::active_python(probe::own_environment_search()))
    for (const std::string& site : active->sites)
      if (site.starts_with(active->environment.root)) return site;
  posix::ToolRun python({{"python3", "-m", "site", "--user-site"}, probe::own_environment(), "/"});
  if (python.failure() != 0 || python.wait_for_status() != 0)
    return Error{Code::not_found,
                 "no Python environment is active, and python3 is missing or has no user "
                 "site-packages directory. Activate an environment, or use --path"};
  return std::string(trimmed(python.out()));
}

/// The Hydra plugin would also break every Hydra program of an older Python.
Status install_if_supported(const std::string& site) {
  for (const char* version : {"2.7", "3.4", "3.5", "3.6", "3.7"})
    if (site.ends_with(joined({"/python", version, "/site-packages"}, "")))
      return Error{Code::unsupported,
                   "gpulayer needs Python 3.8 or newer, so it cannot be installed in " + site +
                       ". Activate a newer environment"};
  return python::install_package(site);
}

int query_call(const Call& call, const std::string& option) {
  const auto job = number_in<std::uint64_t>(call.options.last(option));
  if (!job || *job == 0) return usage_error("python", "--" + option + " must be a job number");
  const auto session = open_session(call.options, call.voice);
  if (!session.ok()) return complain_of(session.error(), 1);
  const auto query = option == "result"   ? bridge::query_call_result
                     : option == "locate" ? bridge::locate_call_value
                                          : bridge::await_nested_call;
  const Result<std::string> response = query(*session.value(), JobId{*job});
  return response.ok() ? print(response.value()) : complain_of(response.error(), 1);
}

int python_package(Call& call) {
  for (const char* option : {"result", "locate", "await"})
    if (call.options.has(option)) return query_call(call, option);
  if (call.options.has("serve")) {
    using enum client::QueueUse;
    client::ClusterChoice choice =
        cluster_choice(call.options, call.options.has("detach") ? create : attached);
    choice.is_plain = choice.queue == attached;
    return bridge::serve_package(choice, call.voice);
  }
  if (call.options.has("path")) {
    const Result<config::Folders> folders = own_folders();
    const Result<std::string> site =
        folders.ok() ? python::package_site(folders.value().state) : folders.error();
    return site.ok() ? print_result("path", site.value() + "\n")
                     : complain_for("python", site.error(), 1);
  }
  const Result<std::string> site = site_to_install_in();
  const Status installed = site.ok() ? install_if_supported(site.value()) : site.error();
  if (!installed.ok()) return complain_for("python", installed.error(), 1);
  call.voice.say("installed gpulayer in " + site.value());
  return wants_json() ? print_result("path", site.value()) : 0;
}

std::string python_fault(const ParsedOptions& options) {
  return options.values.count("install") + options.values.count("path") +
                     options.values.count("serve") + options.values.count("result") +
                     options.values.count("locate") + options.values.count("await") ==
                 1
             ? ""
             : "pass exactly one of --install and --path";
}

}  // namespace

const Command python_command = {.name = "python",
                                .summary = "install the gpulayer Python package",
                                .run = python_package,
                                .options = python_rows,
                                .help = python_help_head,
                                .fault = python_fault};

}  // namespace gpl::cmd
