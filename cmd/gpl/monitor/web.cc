#include <csignal>
#include <cstdlib>

#include "commands.h"
#include "gpl/posix/signals.h"
#include "gpl/probe/machine.h"
#include "gpl/web/server.h"
#include "gpl/web/web_api.h"
#include "gpl/web/web_browser.h"
#include "gpl/web/web_token.h"
#include "monitor/tensorboard.h"

namespace gpl::cmd {
namespace {

constexpr std::uint16_t default_web_port = 7480;

constexpr OptionRow web_rows[] = {
    {"no-open", Kind::flag, "", "Options:", "print the URL without opening a browser"},
    {"port", Kind::value, "N", "Options:",
     "listen on this port of 127.0.0.1; 0 selects a free one. The default is 7480, or a free port "
     "if that is in use"},
    {"tensorboard", Kind::flag, "", "Options:",
     "run your own tensorboard on a live copy of the jobs' event files, by default on port 6006"},
    {"token-file", Kind::value, "FILE", "Options:",
     "use the token in FILE, which is created if it is missing. By default, each start generates "
     "a new token"},
    {"everyone", Kind::flag, "", "Options:", "make 'last' include other users' jobs"},
    {"quiet", Kind::flag, "", "Options:", "print only the URL and errors"},
    local_row,
    peers_row,
};

constexpr const char* web_help_head =
    R"(Show the cluster's GPUs, jobs and logs in a browser.

  gpl web
  gpl web last                      open your newest job
  gpl web sweep --tensorboard       a live TensorBoard, with a run for each task
  gpl web --peers ssh://login       show a cluster behind an ssh login
  gpl web --no-open --port 7480 --token-file token    for Prometheus

Usage: gpl web [OPTIONS] [JOB]
       gpl web [OPTIONS] --tensorboard JOB...

The page is read-only, and only this machine can connect to it. The URL contains
a secret token that gives access to your jobs' logs. Prometheus metrics are at
/metrics. The command runs until Ctrl-C.
)";
constexpr const char* web_help_tail =
    R"(
Exit code: 0 stopped by a signal; 1 no such job, or the port, the token file or
TensorBoard is unusable; 125 cluster unreachable or access revoked; 2 usage error.
)";

std::string web_fault(const ParsedOptions& options) {
  if (!options.has("tensorboard") && options.rest.size() > 1) return "expected at most one JOB";
  if (options.has("tensorboard") && options.rest.empty()) return "--tensorboard needs a JOB";
  if (options.has("tensorboard") && options.has("token-file"))
    return "--tensorboard cannot be combined with --token-file, because TensorBoard has no token";
  if (options.has("port") && !number_in<std::uint16_t>(options.last("port")))
    return "--port must be an integer from 0 to 65535";
  if (options.has("token-file") && options.last("token-file").empty())
    return "--token-file needs a file name";
  return "";
}

/// Returns the part of the URL's fragment that selects JOB.
Result<std::string> web_job_fragment(Call& call) {
  if (call.options.rest.empty()) return std::string();
  const std::string& name = call.options.rest.front();
  const bool everyone = call.options.has("everyone");
  if (const auto runs =
          client::choose_jobs(*call.session, {name}, {.everyone = everyone, .whole_sweep = true});
      runs.ok() && runs.value().size() > 1 && runs.value().front().job.name == name) {
    // The page splits names at commas, and prefers the user's own jobs.
    const bool is_clear = runs.value().front().job.is_own && !name.contains(',');
    std::string fragment = "&compare=";
    for (const char c : is_clear ? name : client::selector_of(runs.value()))
      fragment += is_alphanumeric(c) ? std::string(1, c) : "%" + hex_of_bytes({&c, 1});
    return fragment;
  }
  const Result<client::ChosenJob> chosen =
      client::choose_job(*call.session, name, {.everyone = everyone});
  if (!chosen.ok()) return chosen.error();
  const auto& [job, tasks] = chosen.value();
  return "&job=" + std::to_string(job.id.value) +
         (tasks ? "&task=" + std::to_string(array_task_of(tasks->first).value) : "");
}

Result<std::uint16_t> listen_for_web(web::Server& server, const Call& call) {
  const auto requested = number_in<std::uint16_t>(call.options.last("port"));
  Result<std::uint16_t> port = server.listen(requested.value_or(
      call.options.has("tensorboard") ? TensorBoard::default_port : default_web_port));
  if (port.ok()) return port;
  if (requested)
    return Error{Code::io, port.error().message + ". Choose another --port, or 0 for a free one"};
  call.voice.say(port.error().message + ". Using a free port instead");
  return server.listen(0);
}

void suggest_ssh_forward(const client::Voice& voice, const std::string& port) {
  if (std::getenv("SSH_CONNECTION") == nullptr) return;
  voice.say("this is an ssh session. To open the URL on your own computer, first run there:");
  voice.say("  ssh -N -L " + port + ":127.0.0.1:" + port + " " + probe::current_user().name + "@" +
            probe::host_name());
}

/// Returns an exit code, as `print` does.
int announce_url(Call& call, const std::string& url, const std::string& port,
                 web::BrowserLaunch& browser) {
  if (const int code = print_result("url", url + "\n"); code != 0) return code;
  if (const int code = flush_json(); code != 0) return code;
  suggest_ssh_forward(call.voice, port);
  if (!call.options.has("no-open"))
    if (const Status opened = browser.open(call.session->loop(), url); !opened.ok())
      call.voice.complain("cannot open a browser: " + opened.error().message +
                          ". Open the URL yourself");
  call.voice.say("serving the web page. Press Ctrl-C to stop");
  return 0;
}

int run_tensorboard(Call& call) {
  client::Session& session = *call.session;
  const auto jobs =
      client::choose_jobs(session, call.options.rest, {.everyone = call.options.has("everyone")});
  if (!jobs.ok()) return complain_of_answer(jobs.error(), session);
  bool is_stopping = false;
  const auto signals = posix::Signals::create(session.loop(), {SIGINT, SIGTERM, SIGHUP},
                                              [&](int) { is_stopping = true; });
  if (!signals.ok()) return complain_of(signals.error(), exit_failed);
  const Result<std::uint16_t> free_port = [&] {
    web::Server probe(session.loop(), "", {});
    return listen_for_web(probe, call);
  }();
  if (!free_port.ok()) return complain_of(free_port.error(), 1);
  TensorBoard board;
  Status running = board.start(call.options, free_port.value());
  const std::string port = std::to_string(free_port.value());
  web::BrowserLaunch browser;
  session.reconnect_forever();
  for (bool is_announced = false; running.ok(); running = board.check()) {
    if (!is_announced && board.is_listening()) {
      is_announced = true;
      if (const int code = announce_url(call, "http://127.0.0.1:" + port + "/", port, browser);
          code != 0)
        return code;
    }
    bool is_due = false;
    const posix::Timer timer = session.loop().after(milliseconds(250), [&] { is_due = true; });
    const Status served = session.run_until([&] { return is_due || is_stopping; });
    if (!served.ok()) return complain_of(served.error(), exit_failed);
    if (is_stopping) return 0;
  }
  return complain_of(running.error(), 1);
}

int run_web(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  if (call.options.has("tensorboard")) return run_tensorboard(call);
  client::Session& session = *call.session;
  const Result<std::string> fragment = web_job_fragment(call);
  if (!fragment.ok()) return complain_of_answer(fragment.error(), session);
  const Result<std::string> token = call.options.has("token-file")
                                        ? web::load_web_token(call.options.last("token-file"))
                                        : web::make_web_token();
  if (!token.ok()) return complain_of(token.error(), 1);

  bool is_stopping = false;
  const auto signals = posix::Signals::create(session.loop(), {SIGINT, SIGTERM, SIGHUP},
                                              [&](int) { is_stopping = true; });
  if (!signals.ok()) return complain_of(signals.error(), exit_failed);
  web::WebApi api(session, cluster_choice(call.options).peers);
  web::Server server(session.loop(), token.value(), std::bind_front(&web::WebApi::handle, &api));
  const Result<std::uint16_t> bound = listen_for_web(server, call);
  if (!bound.ok()) return complain_of(bound.error(), 1);

  const std::string port = std::to_string(bound.value());
  const std::string url =
      "http://127.0.0.1:" + port + "/#token=" + token.value() + fragment.value();
  web::BrowserLaunch browser;
  if (const int code = announce_url(call, url, port, browser); code != 0) return code;

  session.reconnect_forever();
  const Status served = session.run_until([&] { return is_stopping; });
  return served.ok() ? 0 : complain_of(served.error(), exit_failed);
}

}  // namespace

const Command web_command = {.name = "web",
                             .summary = "show GPUs, jobs and logs in a browser",
                             .run = run_web,
                             .options = web_rows,
                             .help = web_help_head,
                             .more_help = web_help_tail,
                             .takes = Takes::job,
                             .needs = Needs::cluster,
                             .fault = web_fault,
                             .queue = client::QueueUse::create};

}  // namespace gpl::cmd
