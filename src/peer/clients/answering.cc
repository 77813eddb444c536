#include "peer/clients/answering.h"

#include <memory>
#include <utility>

#include "peer/clients/client_session.h"

namespace gpl::peer {
namespace {

constexpr Duration notes_within = seconds(1);

}  // namespace

Answering::Answering(ClientSession& session, OpenQuestion question)
    : session_(session), question_(std::move(question)) {}

void Answering::answer(wire::Answer answer) {
  if (ticket_.is_held()) session_.answer(question_, std::move(answer));
}

void Answering::refuse(const Error& error) { answer(refusal(error)); }

void Answering::read_descriptions(const std::vector<JobId>& jobs,
                                  std::function<void(JobHistory::Descriptions)> told) {
  JobHistory::Descriptions whole;
  std::vector<JobId> abridged;
  for (const JobId id : jobs) {
    const JobRecord* job = session_.context_.replicated.state()->find_job(id);
    if (job != nullptr && !job->is_abridged)
      whole.emplace(id, *job->description);
    else if (job != nullptr)
      abridged.push_back(id);
  }
  reading_ = session_.context_.local.loop.after(
      seconds(10), [this] { answer(wire::Again{"the peer's disk is slow"}); });
  session_.context_.replicated.consensus().history().read(
      abridged, guarded([this, whole = std::move(whole),
                         told = std::move(told)](JobHistory::Descriptions read) mutable {
        reading_.cancel();
        whole.merge(read);
        const SessionContext& context = session_.context_;
        const ClusterState* state = context.replicated.state();
        for (auto at = whole.begin(); at != whole.end();)
          if (state == nullptr ? at->second.spec.sealed->empty()
                               : context.log_keys.unseal(*state, at->second.spec))
            ++at;
          else
            at = whole.erase(at);
        // A job can be renamed after its description has moved to the history.
        for (auto& [id, description] : whole)
          if (const JobRecord* job = context.replicated.known_job(id))
            description.spec.name = job->description->spec.name;
        told(std::move(whole));
      }));
}

void Answering::read_with_variables(const std::vector<JobId>& jobs, Duration timeout,
                                    const std::function<void(JobHistory::Descriptions)>& done) {
  read_descriptions(jobs, [this, timeout, done](JobHistory::Descriptions read) {
    struct Round {
      JobHistory::Descriptions whole;
      std::size_t awaited = 1;  // 0 once it is over
    };
    const auto round = std::make_shared<Round>(std::move(read));
    const auto finish = [this, round, done] {
      round->awaited = 0;
      reading_.cancel();
      done(std::move(round->whole));
    };
    const SessionContext& context = session_.context_;
    for (auto& [id, description] : round->whole) {
      const JobRecord* job = context.replicated.known_job(id);
      if (job == nullptr || description.spec.variables_tree->empty()) continue;
      ++round->awaited;
      context.trees.variables.find(
          *job, true, guarded([round, id, finish](const Result<std::string>& plain) {
            if (round->awaited == 0) return;
            if (plain.ok()) (void)restore_variables(round->whole.at(id).spec, plain.value());
            if (--round->awaited == 0) finish();
          }));
    }
    if (--round->awaited == 0) return finish();
    reading_ = context.local.loop.after(timeout, finish);
  });
}

void Answering::ask_notes(JobId job, const std::vector<PeerId>& peers,
                          std::function<void(const Notes&)> told) const {
  ask_each(peers, wire::AskJobNotes{job}, notes_within, [told = std::move(told)](const Said& said) {
    Notes notes;
    for (const auto& [peer, answer] : said)
      if (const auto* known = std::get_if<wire::JobNotes>(&answer)) notes.emplace(peer, *known);
    told(notes);
  });
}

void Answering::ask_each(const std::vector<PeerId>& peers, const wire::Question& question,
                         Duration within, std::function<void(const Said&)> told) const {
  struct Round {
    Said said;
    std::size_t awaited;
    std::function<void(const Said&)> told;
    posix::Timer limit;

    void end() {
      if (const auto tell = std::exchange(told, nullptr)) tell(said);
    }
  };
  if (peers.empty()) return told({});
  const auto round = std::make_shared<Round>(Round{{}, peers.size(), std::move(told), {}});
  for (const PeerId peer : peers)
    static_cast<void>(session_.context_.far.ask(
        peer, question, guarded([round, peer](const Result<wire::Answer>& said) {
          if (said.ok()) round->said.emplace(peer, said.value());
          if (--round->awaited == 0) round->end();
        })));
  round->limit = session_.context_.local.loop.after(within, guarded([late = std::weak_ptr(round)] {
                                                      if (const auto open = late.lock())
                                                        open->end();
                                                    }));
}

}  // namespace gpl::peer
