#include "cluster/reservations.h"

#include <algorithm>
#include <set>

#include "gpl/client/job_words.h"
#include "gpl/client/submission.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::cmd {
namespace {

/// Without --from, the peer's clock sets the start.
Result<AccessRule> read_rule(const ParsedOptions& options, const std::string& gpu) {
  if (options.has("for") == options.has("maintenance"))
    return Error{Code::invalid, "reserve needs either --for NAME,... or --maintenance"};
  std::set<std::string> people;
  for (const std::string& list : options.all("for"))
    for (const std::string_view name : split(list, ',')) people.emplace(trimmed(name));
  if (options.has("for") && people.empty()) people.emplace();
  AccessRule rule{0, gpu, {people.begin(), people.end()}, {}, {}, options.last("reason")};
  const Instant now = posix::wall_clock();
  if (options.has("from") && options.last("from") != "now") {
    const Result<Instant> from = future_time_of(options, "from", now);
    if (!from.ok()) return from.error();
    rule.from = from.value();
  }
  if (options.has("until")) {
    const Result<Instant> until = future_time_of(options, "until", std::max(rule.from, now));
    if (!until.ok()) return until.error();
    rule.until = until.value();
  }
  if (const Status valid = validate(rule); !valid.ok()) return valid.error();
  return rule;
}

Result<wire::PeerSummary> fetch_peer(client::Session& session, const std::string& name) {
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return status.error();
  std::vector<wire::PeerSummary>& peers = status.value().peers;
  std::erase_if(peers, [&](const wire::PeerSummary& peer) {
    return peer.view.name != name && hex(peer.id.value) != name;
  });
  if (peers.size() == 1) return std::move(peers.front());
  return Error{Code::not_found,
               peers.empty()
                   ? "there is no peer " + in_quotes(name) + ". List peers with 'gpl peers'"
                   : "several peers are named " + in_quotes(name) +
                         ". Select one by its ID from 'gpl peers --json'"};
}

Status send_rule_change(Call& call, const wire::ChangeRules& change) {
  const client::NotTaken not_taken(*call.session, nullptr, call.voice);
  return call.session->do_it(change);
}

std::string format_reservation(const wire::PeerSummary& peer, const AccessRule& rule) {
  // A rule that was just set for an hour should not end in 59m.
  const Instant now = posix::wall_clock();
  AccessRule shown = rule;
  if (shown.from > now) shown.from = shown.from + milliseconds(999);
  if (shown.until) shown.until = *shown.until + milliseconds(999);
  return "reservation " + std::to_string(rule.number) + ": " + peer.view.name +
         (rule.device.empty() ? "" : " " + rule.device) + " " + format_rule(shown, now);
}

/// Best effort: the reservation exists already.
void warn_of_unknown_people(Call& call, const AccessRule& rule) {
  const auto usage = call.session->ask_for<wire::UsageReport>(wire::AskUsage{});
  const auto members = call.session->ask_for<wire::Members>(wire::AskMembers{});
  if (!usage.ok() || !members.ok()) return;
  for (const std::string& name : rule.people)
    if (std::ranges::count(usage.value().people, name, &wire::PersonUsage::person) == 0 &&
        std::ranges::count(members.value().roster.members, name, &MemberRecord::name) == 0)
      call.voice.complain(
          in_quotes(name) +
          " is not a member and has not run any jobs yet. Check the name in 'gpl usage'");
}

void say_effect(const AccessRule& rule, const wire::PeerSummary& peer, const client::Voice& voice) {
  const bool is_later = rule.from > posix::wall_clock();
  if (is_later)
    voice.say("it starts at " + client::local_time(rule.from) + ". Until then, " +
              (rule.is_maintenance() ? "a job" : "another person's job") +
              " starts there only if it is --preemptible or its --time-limit ends first");
  if (peer.view.cpus_held == 0) return;
  voice.say(rule.is_maintenance()
                ? "running jobs are stopped early enough for their grace periods to end by then. "
                  "'gpl status' shows when"
                : "jobs that already run there continue. To stop them, run: gpl peers drain " +
                      shell_words({peer.view.name}) + " --deadline DUR");
}

}  // namespace

std::string reservation_fault(const ParsedOptions& options, const std::string& gpu) {
  const std::vector<std::string>& words = options.rest;
  if (words.front() == "unreserve")
    return words.size() == 2 || (words.size() == 3 && number_in<std::uint32_t>(words[2]))
               ? ""
               : "unreserve needs a peer, and a number from 'gpl peers' if it has several "
                 "reservations";
  if (words.size() != (gpu.empty() ? 2U : 3U))
    return "reserve needs one peer, as in 'gpl peers reserve lab2 --for ana'. One GPU, such as "
           "cuda:1, may follow it";
  const Result<AccessRule> rule = read_rule(options, gpu);
  return rule.ok() ? "" : rule.error().message;
}

int reserve_peer(Call& call, const std::string& gpu) {
  const Result<AccessRule> rule = read_rule(call.options, gpu);
  if (!rule.ok()) return complain_of(rule.error(), 1);
  const Result<wire::PeerSummary> before = fetch_peer(*call.session, call.options.rest[1]);
  if (!before.ok()) return complain_of_answer(before.error(), *call.session);
  const std::string& name = call.options.rest[1];
  const Status changed = send_rule_change(call, {name, {}, rule.value()});
  const Result<wire::PeerSummary> after =
      changed.ok() ? fetch_peer(*call.session, name) : changed.error();
  if (!after.ok()) return complain_of_answer(after.error(), *call.session);
  const AccessRules& earlier = *before.value().view.rules;
  const AccessRules& rules = *after.value().view.rules;
  for (const AccessRule& each : earlier)
    if (std::ranges::count(rules, each) == 0 && !each.has_ended(posix::wall_clock()))
      call.voice.say(
          "replaced " + format_reservation(after.value(), each) +
          (each.is_maintenance() ? "" : ". To share a reservation, name everybody in --for"));
  for (const AccessRule& each : rules) {
    if (std::ranges::count(earlier, each) > 0) continue;
    call.voice.say("added " + format_reservation(after.value(), each));
    say_effect(each, after.value(), call.voice);
  }
  warn_of_unknown_people(call, rule.value());
  return 0;
}

int unreserve_peer(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  const Result<wire::PeerSummary> peer = fetch_peer(*call.session, words[1]);
  if (!peer.ok()) return complain_of_answer(peer.error(), *call.session);
  AccessRules rules = *peer.value().view.rules;
  if (words.size() == 3)
    std::erase_if(rules, [&](const AccessRule& rule) {
      return rule.number != number_in<std::uint32_t>(words[2]);
    });
  if (rules.size() != 1) {
    complain(printable(words[1]) +
             (rules.empty() ? " has no reservation" + (words.size() == 3 ? " " + words[2] : "")
                            : " has several reservations. Add the number of one") +
             ". List them with 'gpl peers'");
    return 1;
  }
  const Status changed = send_rule_change(call, {words[1], {rules.front().number}, std::nullopt});
  if (!changed.ok()) return complain_of_answer(changed.error(), *call.session);
  call.voice.say("removed " + format_reservation(peer.value(), rules.front()));
  return 0;
}

std::string format_reservations(const wire::ClusterStatus& status) {
  client::TextTable table{{"RESERVED", "NUMBER", "FROM", "UNTIL", "BY", "FOR"}, {}};
  for (const wire::PeerSummary& peer : status.peers)
    for (const AccessRule& rule : *peer.view.rules)
      table.rows.push_back(
          {{printable(peer.view.name + (rule.device.empty() ? "" : " " + rule.device)),
            std::to_string(rule.number), client::local_time(rule.from),
            rule.until ? client::local_time(*rule.until) : "-", printable(rule.by),
            rule.is_maintenance() ? "(maintenance)" : printable(joined(rule.people, ","))},
           rule.reason.empty() ? "" : "(" + printable(rule.reason) + ")"});
  return table.rows.empty() ? "" : "\n" + client::to_text(table, terminal_width(), takes_colour());
}

}  // namespace gpl::cmd
