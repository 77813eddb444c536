#include <unistd.h>

#include <array>
#include <csignal>
#include <string>

#include "commands.h"
#include "gpl/client/port_forward.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow forward_rows[] = {
    {"remote-port", Kind::value, "N", "Options:",
     "connect to this port of the job. The default is the port that gpl gave it, or else PORT"},
    {"until-eof", Kind::flag, "", "Options:", "exit when standard input is closed"},
    {"everyone", Kind::flag, "", "Options:", "make 'last' include other users' jobs"},
    {"json", Kind::flag, "", "Options:", "print the local address as JSON once it is bound"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* forward_help_head =
    R"(Connect a local port to a service or a running job.

  gpl forward llm 8000              localhost:8000 reaches a ready replica
  gpl forward 12 7000 --remote-port 6006   reach the TensorBoard of job 12
  gpl forward llm 0 --json          use any free port, and print it

Usage: gpl forward [OPTIONS] NAME|JOB [ADDR:]PORT

NAME is a service. JOB is a job number, a job name or 'last'; JOB.N selects a
task, a node or a replica. Only your own user can connect, unless ADDR is not a
loopback address. New connections wait while the server starts or restarts.
The command runs until Ctrl-C, or until an ordinary job ends.
)";
constexpr const char* forward_help_tail =
    R"(
Exit code: 0 the job has ended; 1 no such job, permission denied or PORT is not
available; 125 cluster unreachable; 2 usage error.
)";

std::string forward_fault(const ParsedOptions& options) {
  if (options.rest.size() != 2)
    return "expected a service or job and a local port, as in 'gpl forward llm 8000'";
  const std::string& local = options.rest[1];
  if (const auto address = net::parse_forward_address(local); !address.ok())
    return address.error().message +
           (local.find(':') != local.npos ? ". To choose the job's port, pass --remote-port" : "");
  const Result<std::uint16_t> remote = jobspec::parse_port(options.last("remote-port"));
  return options.has("remote-port") && !remote.ok() ? "--remote-port: " + remote.error().message
                                                    : "";
}

struct ForwardTarget {
  wire::WatchRoutes routes;
  std::uint16_t port = 0;
  std::string title;
};

Result<ForwardTarget> find_forward_target(Call& call, std::uint16_t local_port) {
  const Result<client::ChosenJob> chosen =
      client::choose_job(*call.session, call.options.rest[0],
                         {.everyone = call.options.has("everyone"), .details = true});
  if (!chosen.ok()) return Error{Code::not_found, chosen.error().message};
  const auto& [job, tasks] = chosen.value();
  ForwardTarget target{{*job.service ? job.name : "", job.id, {}},
                       jobspec::parse_port(call.options.last("remote-port")).value_or(0),
                       *job.service ? "service " + job.name : name_of_job(job.id)};
  if (job.ended_at) return Error{Code::not_found, name_of_job(job.id) + " has ended"};
  if (!job.description)
    return Error{Code::denied, "permission denied: " + target.title + " belongs to another user"};
  if (tasks ? tasks->count() > 1 : job.tasks > 1)
    return Error{Code::invalid, "select one task, as in " + std::to_string(job.id.value) + "." +
                                    std::to_string(tasks_of(job.description->shape).first.value)};
  if (tasks) target.routes.task = tasks->first;
  if (target.port == 0 && !*job.description->spec.port) {
    if (local_port == 0)
      return Error{Code::invalid,
                   "gpl gave " + target.title + " no port. Name one with --remote-port"};
    target.port = local_port;
  }
  return target;
}

int forward_until_end(Call& call, client::PortForward& forward, const ForwardTarget& target) {
  client::Session& session = *call.session;
  bool has_input_ended = false;
  posix::Watch input;
  if (call.options.has("until-eof")) {
    auto watch = session.loop().watch_shared(STDIN_FILENO, posix::Ready::read, [&] {
      std::array<char, 4096> ignored;
      has_input_ended = ::read(STDIN_FILENO, ignored.data(), ignored.size()) <= 0;
    });
    if (!watch.ok()) return usage_error("forward", "--until-eof needs a pipe or a terminal");
    input = std::move(watch).value();
  }
  session.reconnect_forever();
  forward.follow(target.routes, target.port);
  for (bool has_ended = false;; has_ended = !has_ended) {
    const Status waited = session.run_until([&] {
      return has_input_ended || forward.refusal() || forward.has_target_ended() != has_ended;
    });
    if (!waited.ok()) return complain_of(waited.error(), exit_failed);
    if (forward.refusal()) return complain_of(*forward.refusal(), 1);
    if (has_input_ended) return 0;
    if (target.routes.service.empty()) break;
    call.voice.say(target.title + (has_ended
                                       ? " is back"
                                       : " has ended. Connections fail until it is served again"));
  }
  forward.finish();
  call.voice.say(target.title + " has ended");
  return 0;
}

int forward_port(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), exit_failed);
  const net::PeerAddress wanted = net::parse_forward_address(call.options.rest[1]).value();
  client::PortForward forward(*call.session, folders.value(), call.voice);
  if (Status bound = forward.listen(wanted); !bound.ok()) return complain_of(bound.error(), 1);
  const Result<ForwardTarget> target = find_forward_target(call, wanted.port);
  if (!target.ok()) return complain_of_answer(target.error(), *call.session);

  const net::PeerAddress& local = forward.address();
  if (call.options.has("json"))
    (void)print(to_text({{"schema", 1},
                         {"job", target.value().routes.job},
                         {"address", net::to_text(local)},
                         {"host", local.host},
                         {"port", local.port}}));
  else
    call.voice.say("forwarding " + net::to_text(local) + " to " + target.value().title +
                   ". Press Ctrl-C to stop");
  (void)flush_json();
  return forward_until_end(call, forward, target.value());
}

}  // namespace

const Command forward_command = {.name = "forward",
                                 .summary = "connect a local port to a service or job",
                                 .run = forward_port,
                                 .options = forward_rows,
                                 .help = forward_help_head,
                                 .more_help = forward_help_tail,
                                 .takes = Takes::job,
                                 .needs = Needs::cluster,
                                 .fault = forward_fault};

}  // namespace gpl::cmd
