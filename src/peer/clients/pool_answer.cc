// Requests about pools.
#include <utility>

#include "gpl/auth/join_ticket.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

void change_pool(const PoolsContext& context, ClientSession& session, const OpenQuestion& question,
                 std::uint64_t id, PoolChange change, wire::Answer response) {
  if (session.state_for(question) == nullptr) return;
  context.replicated.propose(
      command::ChangePool{id, std::move(change), posix::wall_clock()},
      session.guarded(
          [&session, question, response = std::move(response)](const Result<Applied>& applied) {
            if (!applied.ok() && applied.error().code != Code::busy && !is_final(applied.error()))
              return session.answer(question, wire::Again{applied.error().message});
            if (!applied.ok()) return session.refuse(question, applied.error());
            if (applied.value().refused) return session.refuse(question, *applied.value().refused);
            session.answer(question, response);
          }));
}

Status check_new_pool(const wire::AddPool& asked) {
  if (!asked.definition) return Error{Code::invalid, "the pool has no definition"};
  const std::string& address = asked.definition->address;
  if (address.size() > auth::JoinTicket::max_address_bytes)
    return Error{Code::invalid, "--address is longer than 255 bytes"};
  if (const auto parsed = net::parse_peer_address(address); !address.empty() && !parsed.ok())
    return Error{Code::invalid, "--address: " + parsed.error().message};
  return validate(*asked.definition);
}

wire::PoolSummary summary_of(const ClusterState& state, const PoolRecord& pool) {
  using Shown = wire::AllocationSummary::State;
  const PeerRecord* driver = state.find_peer(pool.driver);
  wire::PoolSummary summary{
      pool, driver != nullptr ? driver->offer.name : "", driver != nullptr && !driver->down_at, {}};
  summary.record.sample = {};
  summary.record.allocations.clear();
  summary.record.definition.sbatch_options.clear();
  summary.record.definition.kubernetes = {};
  for (const PoolAllocation& allocation : pool.allocations) {
    const PeerRecord* worker = state.find_peer(allocation.worker);
    const Shown shown = allocation.is_released ? Shown::stopping
                        : worker == nullptr    ? Shown::queued
                        : worker->down_at      ? Shown::unreachable
                                               : Shown::up;
    summary.allocations.push_back({allocation.number, allocation.engine_id, shown,
                                   allocation.status, worker != nullptr ? worker->offer.name : ""});
  }
  return summary;
}

/// Relays the request to the peer that drives the pool.
class PoolLogAnswer : public AnsweringWith<PoolsContext> {
 public:
  PoolLogAnswer(ClientSession& session, OpenQuestion question, const PoolsContext& context,
                const PoolRecord& pool)
      : AnsweringWith(session, std::move(question), context), id_(pool.id), driver_(pool.driver) {}

  void begin() override {
    ask_each({driver_}, wire::AskPoolLog{id_}, seconds(60), [this](const Said& said) {
      if (!said.empty() && std::holds_alternative<wire::PoolText>(said.begin()->second))
        return answer(said.begin()->second);
      refuse({Code::busy,
              "the logs are on " + context().names.of(driver_) + ", which does not respond"});
    });
  }

 private:
  std::uint64_t id_;
  PeerId driver_;
};

}  // namespace

void add_pool(const PoolsContext& context, ClientSession& session, const OpenQuestion& question,
              const wire::AddPool& asked) {
  if (const Status valid = check_new_pool(asked); !valid.ok())
    return session.refuse(question, valid.error());
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (state->find_pool(asked.id) != nullptr) return session.answer(question, wire::PoolText{});
  const PeerId self = context.local.identity.peer;
  context.pools.dry_run(
      {asked.id, *asked.definition, {}, self},
      session.guarded([&context, &session, question, id = asked.id,
                       self](const Result<engine::DryRun>& tried) {
        if (!tried.ok())
          return session.refuse(question, {tried.error().code, "cannot add the pool on " +
                                                                   context.local.identity.name +
                                                                   ": " + tried.error().message});
        change_pool(context, session, question, id,
                    pool_change::Add{tried.value().pool, tried.value().expected, self},
                    wire::PoolText{tried.value().note});
      }));
}

void control_pool(const PoolsContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::ControlPool& asked) {
  using Action = wire::ControlPool::Action;
  const bool removes = asked.action == Action::remove || asked.action == Action::force_remove;
  change_pool(context, session, question, asked.id,
              removes ? PoolChange(pool_change::Remove{asked.action == Action::force_remove})
                      : PoolChange(pool_change::SetPaused{asked.action == Action::pause}),
              wire::Done{});
}

void list_pools(ClientSession& session, const OpenQuestion& question) {
  const ClusterState* state = session.complete_state_for(question);
  if (state == nullptr) return;
  wire::Pools list;
  for (const PoolRecord* pool : state->pools()) list.pools.push_back(summary_of(*state, *pool));
  session.answer(question, std::move(list));
}

void read_pool_log(const PoolsContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::AskPoolLog& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  const PoolRecord* pool = state->find_pool(asked.id);
  if (pool == nullptr)
    return session.refuse(question, {Code::not_found, "the pool no longer exists"});
  if (pool->driver != context.local.identity.peer)
    return session.work_on<PoolLogAnswer>(question, context, *pool);
  context.pools.read_logs(*pool, session.guarded([&session, question](std::string text) {
    session.answer(question, wire::PoolText{std::move(text)});
  }));
}

}  // namespace gpl::peer
