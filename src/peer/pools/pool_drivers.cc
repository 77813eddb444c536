#include "peer/pools/pool_drivers.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "gpl/auth/join_ticket.h"
#include "gpl/core/pool_plan.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

namespace gpl::peer {
namespace {

constexpr Duration pool_step_interval = seconds(1);
/// A stream of submissions causes no more plans than this.
constexpr Duration min_plan_gap = milliseconds(250);

std::vector<engine::AllocationName> names_of(const std::vector<PoolAllocation>& allocations) {
  std::vector<engine::AllocationName> names;
  names.reserve(allocations.size());
  for (const PoolAllocation& each : allocations) names.push_back({each.number, each.engine_id});
  return names;
}

}  // namespace

struct PoolDrivers::Driver {
  Driver(PoolDrivers& owner, const PoolRecord& pool)
      : removed{pool.id, pool.definition, {}, pool.driver},
        controller([&owner, this] { return owner.draw_ticket(removed.definition); }),
        engine(owner.engine_for(pool)),
        threads(owner.local_.loop, 2) {
    removed.is_removed = true;
  }

  PoolRecord removed;  ///< stands for the pool once the state no longer has it
  PoolController controller;
  std::shared_ptr<engine::Engine> engine;
  bool is_busy = false;
  Pool threads;
  Ticket ticket;
};

PoolDrivers::PoolDrivers(const LocalPeer& local, Cluster& cluster)
    : local_(local), cluster_(cluster) {
  cluster.events().state_restored.subscribe(ticket_, [this](const ClusterState&) { schedule({}); });
  cluster.events().command_applied.subscribe(
      ticket_, [this](const Command& command, const Applied&) {
        if (std::holds_alternative<command::ChangePool>(command))
          schedule({});
        else if (!drivers_.empty() && (std::holds_alternative<command::Submit>(command) ||
                                       std::holds_alternative<command::PeerUp>(command)))
          schedule(std::max(Duration{}, planned_at_ + min_plan_gap - local_.loop.now()));
      });
}

PoolDrivers::~PoolDrivers() { *is_stopping_ = true; }

void PoolDrivers::schedule(Duration delay) {
  const Moment at = local_.loop.now() + delay;
  if (next_step_.pending() && next_step_at_ <= at) return;
  next_step_at_ = at;
  next_step_ = local_.loop.at(at, [this] { step_all(); });
}

void PoolDrivers::step_all() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr) return;
  for (const PoolRecord* pool : state->pools())
    if (pool->driver == local_.identity.peer && !drivers_.contains(pool->id))
      drivers_[pool->id] = std::make_unique<Driver>(*this, *pool);
  if (drivers_.empty()) return;
  next_step_.cancel();
  schedule(pool_step_interval);
  // Without a leader the state may be stale, and nothing could be recorded.
  if (!cluster_.consensus().led_since()) return;
  const Moment now = local_.loop.now();
  std::optional<std::map<std::uint64_t, PoolPlan>> plans;
  std::vector<std::pair<Driver*, PoolStep>> steps;
  for (auto entry = drivers_.begin(); entry != drivers_.end();) {
    const std::uint64_t id = entry->first;
    Driver& driver = *(entry++)->second;
    if (driver.is_busy) continue;
    const PoolRecord* pool = state->find_pool(id);
    if (pool != nullptr) driver.removed.next_number = pool->next_number;
    const auto plan = [&] {
      planned_at_ = now;
      if (!plans) plans = plan_pools(*state, posix::wall_clock());
      return (*plans)[id];
    };
    if (pool != nullptr || !driver.controller.is_finished(now)) {
      steps.emplace_back(&driver, driver.controller.next(
                                      *state, pool != nullptr ? *pool : driver.removed, plan, now));
      continue;
    }
    request_threads().submit(
        [path = directory_of(driver.removed)] { (void)posix::remove_tree_at(AT_FDCWD, path); });
    drivers_.erase(id);
  }
  // A proposal may change the state.
  for (auto& [driver, step] : steps) perform(*driver, std::move(step));
}

template <class Work, class Done>
void PoolDrivers::call_engine(Driver& driver, Work work, Done done) {
  driver.threads.ask(
      driver.ticket, [engine = driver.engine, work = std::move(work)] { return work(*engine); },
      [this, &driver, done = std::move(done)](auto result) {
        done(std::move(result));
        driver.is_busy = false;
        schedule({});
      });
}

void PoolDrivers::perform(Driver& driver, PoolStep step) {
  const auto log_failure = [this, &driver](const Status& status) {
    if (!status.ok())
      local_.note("pool " + driver.removed.definition.name + ": " + status.error().message);
  };
  const std::vector<engine::AllocationName> names = names_of(step.allocations);
  driver.is_busy = step.kind != PoolStep::Kind::none;
  switch (step.kind) {
    case PoolStep::Kind::none:
      return;
    case PoolStep::Kind::submit:
      return call_engine(
          driver,
          [names, ticket = std::move(step.ticket)](engine::Engine& engine) {
            return engine.submit(names.front().number, ticket);
          },
          [this, &driver](const EngineSubmission& result) {
            driver.controller.submitted(local_.loop.now(), result);
          });
    case PoolStep::Kind::poll:
      return call_engine(
          driver, [names](engine::Engine& engine) { return engine.poll(names); },
          [this, &driver](auto result) {
            driver.controller.polled(local_.loop.now(), std::move(result));
          });
    case PoolStep::Kind::cancel:
      return call_engine(
          driver, [names](engine::Engine& engine) { return engine.cancel(names); }, log_failure);
    case PoolStep::Kind::clean_up:
      return call_engine(
          driver,
          [names](engine::Engine& engine) {
            for (const engine::AllocationName& name : names) engine.clean_up(name);
            return success();
          },
          log_failure);
    case PoolStep::Kind::propose:
      break;
  }
  std::vector<Command> commands;
  commands.reserve(step.changes.size());
  for (PoolChange& change : step.changes)
    commands.emplace_back(
        command::ChangePool{driver.removed.id, std::move(change), posix::wall_clock()});
  cluster_.consensus().propose_together(
      std::move(commands),
      driver.ticket.guard([this, &driver, log_failure](const Result<Applied>& applied) {
        const Status status = !applied.ok()             ? Status(applied.error())
                              : applied.value().refused ? Status(*applied.value().refused)
                                                        : success();
        log_failure(status);
        driver.controller.proposed(local_.loop.now(), status);
        driver.is_busy = false;
        schedule({});
      }));
}

PoolTicket PoolDrivers::draw_ticket(const PoolDefinition& pool) const {
  const Mesh& mesh = cluster_.mesh();
  const MeshOptions& own = mesh.options();
  const auth::JoinTicket ticket{
      own.key.derive(auth::Role::member).value_or(own.key),
      auth::JoinTicket::draw_secret(),
      MemberRole::worker,
      own.identity.cluster,
      own.own.public_half,
      pool.address.empty() ? mesh.all_addresses() : std::vector{pool.address}};
  return {auth::hash_ticket_secret(ticket.secret), ticket.text()};
}

std::string PoolDrivers::directory_of(const PoolRecord& pool) const {
  return local_.state_folder + "/pools/" + pool.definition.name + "-" + hex(pool.id).substr(8);
}

std::shared_ptr<engine::Engine> PoolDrivers::engine_for(const PoolRecord& pool) const {
  const PoolDefinition& definition = pool.definition;
  std::vector<std::string> arguments{"worker", "--ephemeral", "--idle-timeout",
                                     format_duration(definition.idle_timeout)};
  if (definition.time_limit)
    arguments.insert(arguments.end(), {"--time-limit", format_duration(*definition.time_limit)});
  if (!definition.scratch_dir.empty())
    arguments.insert(arguments.end(), {"--scratch-dir", definition.scratch_dir});
  return engine::make_engine({definition, allocation_prefix(pool), directory_of(pool),
                              std::move(arguments), is_stopping_});
}

Pool& PoolDrivers::request_threads() {
  return request_threads_ ? *request_threads_ : request_threads_.emplace(local_.loop, 2);
}

void PoolDrivers::dry_run(const PoolRecord& pool,
                          std::function<void(Result<engine::DryRun>)> done) {
  request_threads().ask(
      ticket_, [engine = engine_for(pool)] { return engine->dry_run(); }, std::move(done));
}

void PoolDrivers::read_logs(const PoolRecord& pool, std::function<void(std::string)> done) {
  request_threads().ask(
      ticket_,
      [engine = engine_for(pool), prefix = allocation_prefix(pool),
       number = pool.next_number]() mutable {
        constexpr int max_logs = 5;
        constexpr int max_tries = 32;
        std::string text;
        for (int logs = 0, tries = 0; --number > 0 && logs < max_logs && tries < max_tries;
             ++tries) {
          const Result<std::string> log = engine->read_log(number);
          if (!log.ok() && log.error().code == Code::not_found) continue;
          ++logs;
          text.insert(0, "==> " + prefix + std::to_string(number) + " <==\n" +
                             std::string(trimmed(log.ok() ? log.value() : log.error().message)) +
                             "\n");
          if (!log.ok()) break;
        }
        return text;
      },
      std::move(done));
}

}  // namespace gpl::peer
