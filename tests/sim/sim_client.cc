#include "sim/sim_client.h"

#include <algorithm>
#include <utility>

#include "sim/sim_keeper.h"

namespace gpl::sim {

namespace {}  // namespace

SimClient::SimClient(World& world, Network& network, const Setup& setup, std::size_t number,
                     Ask ask)
    : world_(world),
      setup_(setup),
      number_(number),
      name_("c" + std::to_string(number + 1)),
      ask_(std::move(ask)),
      endpoint_(network.add_endpoint(name_)),
      dice_(world.dice("client", number)) {}

void SimClient::start() { think(); }

void SimClient::think() {
  if (done_submitting()) return;
  const Micros pause =
      left_in_burst_ > 0 ? 0 : setup_.scaled(draw(dice_, setup_.think_low, setup_.think_high));
  world_.after(pause, [this] {
    if (!stopped_) ask(next_command());
  });
}

void SimClient::ask(Command command) {
  if (std::holds_alternative<command::Submit>(command)) world_.count(Figure::jobs_submitted);
  asked_ = std::move(command);
  ask_again(member_);
}

void SimClient::ask_again(std::optional<std::size_t> member) {
  member_ = member.value_or(dice_.below(setup_.voters + setup_.spares));
  const auto question = ++question_;
  world_.tell(name_, [&] {
    return "asks m" + std::to_string(member_ + 1) + " to " + std::string(gpl::name_of(*asked_));
  });
  ask_(number_, question, member_, *asked_);
  world_.after(setup_.scaled(draw(dice_, millis(200), millis(2500))), [this, question] {
    if (question == question_ && asked_ && !stopped_) ask_again(std::nullopt);
  });
}

void SimClient::redirected(std::uint64_t question, std::optional<std::size_t> leader) {
  if (question != question_ || !asked_ || stopped_) return;
  const auto next = ++question_;
  // Nobody leads yet, or the hint may be old: not too fast.
  world_.after(draw(dice_, millis(1), leader ? millis(20) : millis(300)), [this, next, leader] {
    if (next == question_ && !stopped_) ask_again(leader);
  });
}

void SimClient::answered(std::uint64_t question, const std::optional<Applied>& applied) {
  if (question != question_ || !asked_) return;
  if (applied) return done(*applied);
  if (!stopped_) ask_again(std::nullopt);
}

void SimClient::done(const Applied& applied) {
  const auto command = std::exchange(asked_, std::nullopt);
  if (const auto* submit = std::get_if<command::Submit>(&*command)) {
    // One that depends on a job may come after that was pruned. A service may not exist.
    if (applied.refused && submit->job.after.empty() && submit->job.services->empty()) {
      world_.violate(name_ + ": a submit was refused: " + applied.refused->message);
    } else if (applied.job) {
      jobs_.push_back(*applied.job);
      if (is_service(submit->job)) services_.push_back(*applied.job);
    }
  }
  think();
}

Command SimClient::next_command() {
  // For people; the machine of a client has a clock of its own.
  const Instant at{1'767'225'600'000 + world_.now() / 1000};
  if (setup_.has_quotas() && dice_.one_in(6)) return draw_quota_change(at);
  if (!services_.empty() && dice_.one_in(2)) return draw_service_change(at);
  if (!setup_.has_services() && setup_.submits == 0 && !jobs_.empty() &&
      dice_.one_in(setup_.has_bursts() ? 8 : 3)) {
    const std::size_t choices =
        setup_.has_bursts() ? std::min<std::size_t>(jobs_.size(), 8) : jobs_.size();
    const auto job = jobs_[jobs_.size() - choices + dice_.below(choices)];
    switch (dice_.below(4)) {
      case 0:
        return command::Cancel{job, std::nullopt, at, {}, true};
      case 1:
        return command::Hold{job, at};
      default:
        return command::Release{job, at};
    }
  }
  command::Submit submit;
  submit.request = {dice_.next(), dice_.next()};
  submit.submitter.client = name_;
  submit.job = setup_.has_services() ? draw_service_or_competitor()
               : setup_.has_quotas() ? draw_personal_job()
               : setup_.has_bursts() ? draw_job_of_burst()
               : setup_.submits > 0  ? draw_plain_job()
                                     : draw_job();
  if (*submit.job.caller_site != CallerSite::none) submit.submitter.peer = home_of_burst_;
  submit.at = at;
  return submit;
}

std::string SimClient::draw_person() { return "person" + std::to_string(dice_.below(3)); }

/// Every job of `draw_personal_job` fits the lowest caps, so all of them must end.
Command SimClient::draw_quota_change(Instant at) {
  QuotaChange change{draw_person(), {dice_.between(1, 3)}, dice_.one_in(4)};
  if (dice_.one_in(4)) change.person.reset();
  if (dice_.one_in(2)) change.settings.gpus = dice_.between(2, 3);
  if (dice_.one_in(2)) change.settings.cpus = dice_.between(4, 6);
  if (dice_.one_in(3)) change.settings.memory_bytes = dice_.between(8, 12) << 30U;
  return command::SetQuota{change, at};
}

JobDescription SimClient::draw_personal_job() {
  JobDescription job = draw_job();
  job.submitted_by = draw_person();
  job.preemptible = dice_.one_in(2);
  job.priority = dice_.one_in(4) ? 1 : 0;
  if (dice_.one_in(3)) job.requirement.memory_bytes = std::uint64_t{4} << 30U;
  if (is_gang(job)) job.requirement.gpus = std::min(job.requirement.gpus, 1);
  // That policy cancels tasks, which QuotaChecker would blame on a preemption.
  if (job.on_loss == OnLoss::fail) job.on_loss = OnLoss::wait;
  return job;
}

Command SimClient::draw_service_change(Instant at) {
  const std::size_t age = dice_.below(std::min<std::size_t>(services_.size(), 3));
  const JobId job = services_[services_.size() - 1 - age];
  if (dice_.one_in(10)) return command::Cancel{job, std::nullopt, at};
  if (dice_.one_in(8)) return command::Cancel{job, TaskRange{TaskId{0}, TaskId{0}}, at};
  if (dice_.one_in(2)) return command::Wake{job, at};
  JobChange change;
  change.replicas->emplace(static_cast<std::uint32_t>(dice_.between(1, 5)));
  return command::Modify{job, change, at};
}

JobDescription SimClient::draw_service_or_competitor() {
  JobDescription job;
  job.spec.command = {"simulated"};
  job.requirement.gpus = dice_.one_in(2) ? 1 : static_cast<int>(dice_.below(3));
  job.requirement.cpus = dice_.one_in(4) ? 2 : 1;
  job.priority = dice_.one_in(4) ? 1 : 0;
  const std::string name = dice_.one_in(3) ? "notebook" : "llm";
  if (dice_.one_in(2)) {
    if (dice_.one_in(3)) job.services->push_back({name});
    if (dice_.one_in(8)) job.shape = Gang{2, ""};
    return job;
  }
  job.spec.name = name;
  if (dice_.one_in(4)) job.spec.command = {broken_server};
  job.spec.port->emplace(dice_.one_in(4) ? JobPort{8000, true} : JobPort{});
  Service service{static_cast<std::uint32_t>(dice_.between(1, 4))};
  ServiceOptions& options = service.options->emplace();
  options.start_timeout = seconds(8);
  if (dice_.one_in(3)) options.idle = seconds(static_cast<std::int64_t>(dice_.between(1, 8)));
  options.has_loss_policy = dice_.one_in(4);
  if (options.has_loss_policy) job.on_loss = dice_.one_in(2) ? OnLoss::retry : OnLoss::wait;
  job.lease = seconds(static_cast<std::int64_t>(dice_.between(1, 70)));
  job.shape = service;
  return job;
}

/// A few jobs of a burst are rivals of the others.
JobDescription SimClient::draw_job_of_burst() {
  if (left_in_burst_ == 0) {
    left_in_burst_ = dice_.between(10, 40);
    burst_ = {};
    burst_.spec.command = {"simulated"};
    burst_.requirement.cpus = 4;
    burst_.requirement.gpus = static_cast<int>(dice_.below(2));
    burst_.on_loss = static_cast<OnLoss>(dice_.below(4));
    burst_.assigns_ahead = burst_.on_loss != OnLoss::retry;
    burst_.lease = shortest_lease;
    burst_.retries = dice_.one_in(4) ? 1 : 0;
    if (dice_.one_in(2)) {
      left_in_burst_ += 30;
      burst_.on_loss = OnLoss::wait;
      burst_.assigns_ahead = false;
      burst_.caller_site = CallerSite::home;
      home_of_burst_ = PeerId{dice_.between(1, setup_.voters + setup_.spares + setup_.readers)};
    }
  }
  --left_in_burst_;
  JobDescription job = burst_;
  if (dice_.one_in(40)) job.priority = 1;
  if (dice_.one_in(40)) job.submitted_by = draw_person();
  return job;
}

JobDescription SimClient::draw_plain_job() {
  JobDescription job;
  job.spec.command = {"simulated", std::string(dice_.below(setup_.longest_argument), 'x')};
  job.requirement.cpus = 1;
  if (dice_.one_in(8)) job.shape = Array{{TaskId{0}, TaskId{dice_.between(1, 4)}}, std::nullopt};
  job.on_loss = dice_.one_in(2) ? OnLoss::retry : OnLoss::wait;
  return job;
}

JobDescription SimClient::draw_job() {
  JobDescription job;
  job.spec.command = {"simulated"};
  if (dice_.one_in(8))
    job.spec.command.push_back(std::string(dice_.below(setup_.longest_argument), 'x'));
  job.requirement.gpus = static_cast<int>(dice_.below(3));
  job.requirement.cpus = static_cast<int>(dice_.between(1, 2));
  if (dice_.one_in(4)) {
    Array array{{TaskId{0}, TaskId{dice_.between(1, 9)}}, std::nullopt};
    if (dice_.one_in(2)) array.limit = dice_.between(1, 4);
    if (array.tasks.last >= TaskId{8}) array.gaps = {{TaskId{1}, TaskId{2}}};
    if (setup_.uses_real_scheduler() && dice_.one_in(3))
      *array.gang = Gang{2, "", static_cast<std::uint32_t>(dice_.below(2))};
    job.shape = array;
  }
  if (dice_.one_in(8)) job.shape = Gang{2, "", static_cast<std::uint32_t>(dice_.below(2))};
  job.on_loss = static_cast<OnLoss>(dice_.below(4));
  if (dice_.one_in(2)) job.on_loss = OnLoss::retry;
  job.lease = seconds(static_cast<std::int64_t>(dice_.between(1, 70)));
  job.retries = static_cast<std::uint32_t>(dice_.below(3));
  if (setup_.has_pool() && dice_.one_in(4)) job.spec.time_limit = seconds(30);
  job.held = dice_.one_in(20);
  if (!jobs_.empty() && dice_.one_in(10))
    job.after.push_back({jobs_.back(), static_cast<After>(dice_.below(3))});
  if (!job.after.empty() && job.after.front().after != After::fail &&
      std::holds_alternative<Array>(job.shape))
    job.after.front().after = After::each;
  return job;
}

}  // namespace gpl::sim
