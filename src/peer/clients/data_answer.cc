// What lies on the peers for jobs to use: data sets and Python environments.
#include <unistd.h>

#include <sys/stat.h>
#include <filesystem>
#include "gpl/core/text.h"
#include "gpl/posix/privileges.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

constexpr Duration others_look_within = seconds(5);
constexpr Duration others_remove_within = seconds(120);

std::vector<PeerId> everyone(const DataContext& context) {
  const ClusterState* state = context.replicated.known_state();
  return state != nullptr ? context.mesh.up_among(state->peers()) : context.mesh.up();
}

/// A response that adds up the DataSets of several peers.
class GatheringAnswer : public AnsweringWith<DataContext> {
 public:
  using AnsweringWith::AnsweringWith;

 protected:
  /// `only`: if it is set, no other peer is asked.
  void gather(wire::DataSets here, const wire::Question& request, Duration timeout,
              std::optional<PeerId> only = {}) {
    if (session().caller().is_peer) return answer(std::move(here));
    all_ = std::move(here);
    std::vector<PeerId> peers = everyone(context());
    std::erase_if(peers, [&](PeerId peer) { return peer != only.value_or(peer); });
    ask_each(peers, request, timeout, [this, only](const Said& said) { add_up(said, only); });
  }

 private:
  void add_up(const Said& said, std::optional<PeerId> only) {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    for (const PeerId peer : only ? std::vector{*only} : state->peers()) {
      const auto found = said.find(peer);
      if (const auto* sets =
              found != said.end() ? std::get_if<wire::DataSets>(&found->second) : nullptr) {
        all_.held.insert(all_.held.end(), sets->held.begin(), sets->held.end());
        all_.problems.insert(all_.problems.end(), sets->problems.begin(), sets->problems.end());
        all_.usage->insert(all_.usage->end(), sets->usage->begin(), sets->usage->end());
      } else if (peer != context().local.identity.peer && !state->roster().is_ephemeral(peer)) {
        all_.problems.push_back(context().names.of(peer) +
                                " is unreachable, so its data is not included");
      }
    }
    answer(std::move(all_));
  }

  wire::DataSets all_;
};

class DataAnswer : public GatheringAnswer {
 public:
  DataAnswer(ClientSession& session, OpenQuestion question, const DataContext& context,
             wire::AskData asked)
      : GatheringAnswer(session, std::move(question), context), asked_(std::move(asked)) {}

  void begin() override {
    context().data.answer(asked_, guarded([this](wire::DataSets here) {
                            gather(std::move(here), asked_, timeout());
                          }));
  }

 private:
  Duration timeout() const {
    if (asked_.action != wire::AskData::Action::list) return others_remove_within;
    return milliseconds(others_look_within.count_ms +
                        (*asked_.with_usage ? DataSets::measuring_timeout.count_ms : 0));
  }

  wire::AskData asked_;
};

class HomeAnswer : public GatheringAnswer {
 public:
  HomeAnswer(ClientSession& session, OpenQuestion question, const DataContext& context,
             wire::ClearHome request, std::optional<PeerId> only)
      : GatheringAnswer(session, std::move(question), context),
        request_(std::move(request)),
        only_(only) {}

  void begin() override {
    const auto cleared = [this](wire::DataSets here) {
      gather(std::move(here), request_, others_remove_within, only_);
    };
    if (only_ && only_ != context().local.identity.peer) return cleared({});
    context().data.homes().clear(request_, guarded(cleared));
  }

 private:
  wire::ClearHome request_;
  std::optional<PeerId> only_;
};

class EnvironmentAnswer : public AnsweringWith<DataContext> {
 public:
  EnvironmentAnswer(ClientSession& session, OpenQuestion question, const DataContext& context,
                    wire::FindEnvironment asked)
      : AnsweringWith(session, std::move(question), context), asked_(std::move(asked)) {}

  void begin() override {
    context().pythons.read(
        asked_.folder, guarded([this](std::optional<PythonEnvironment> here) {
          const bool takes_any = asked_.packages.empty();
          if (here && takes_any && !may_offer(here->root)) here.reset();
          PythonEnvironment wanted;
          wanted.packages = asked_.packages;
          wanted.contents = asked_.contents;
          if (here && (takes_any || have_same_packages(*here, wanted)))
            found_ = {hex(context().local.identity.peer.value), shares_callers_files()};
          if (!takes_any) return answer(found_);
          if (!here) return ask_others();
          context().lender.add_environment(std::move(*here), guarded([this] { ask_others(); }));
        }));
  }

 private:
  void ask_others() {
    if (session().caller().is_peer) return answer(found_);
    ask_each(everyone(context()), asked_, others_look_within, [this](const Said& said) {
      for (const auto& [peer, told] : said)
        if (const auto* there = std::get_if<wire::EnvironmentFound>(&told);
            there != nullptr && found_.peer.empty())
          found_ = *there;
      answer(found_);
    });
  }

  /// Other owners' jobs may be placed in an offered environment. Where jobs are isolated, a user
  /// can therefore add only one that root installed.
  bool may_offer(const std::string& root) const {
    if (!posix::isolates_jobs() || context().pythons.is_offered(root)) return true;
    for (std::filesystem::path path = root; path.has_relative_path(); path = path.parent_path())
      if (struct stat status{}; ::lstat(path.c_str(), &status) != 0 || status.st_uid != 0 ||
                                (status.st_mode & (S_IWGRP | S_IWOTH)) != 0)
        return false;
    return true;
  }

  /// Another user's editable sources may be unreadable here even if the environment is readable.
  bool shares_callers_files() const {
    const uid_t own = ::geteuid();
    return !posix::isolates_jobs() && session().came_from_here() &&
           (own == 0 || own == session().submitter().uid);
  }

  wire::FindEnvironment asked_;
  wire::EnvironmentFound found_;
};

}  // namespace

void tell_data(const DataContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::AskData& asked) {
  session.work_on<DataAnswer>(question, context, asked);
}

void clear_home(const DataContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::ClearHome& asked) {
  if (session.caller().is_peer)
    return session.work_on<HomeAnswer>(question, context, asked, std::nullopt);
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (!session.has_every_right() && !asked.person.empty())
    return session.refuse(question, {Code::denied,
                                     "permission denied: only an administrator can name a person. "
                                     "To clear your own home, omit the name"});
  std::vector<PeerId> named = state->peers();
  std::erase_if(named, [&](PeerId id) {
    return state->find_peer(id)->offer.name != asked.peer && hex(id.value) != asked.peer;
  });
  if (!asked.peer.empty() && named.size() != 1)
    return session.refuse(
        question, {Code::not_found,
                   "--on " + in_quotes(asked.peer) + " does not name one peer. See 'gpl peers'"});
  session.work_on<HomeAnswer>(question, context,
                              wire::ClearHome{asked.person, "", session.submitter()},
                              asked.peer.empty() ? std::nullopt : std::optional(named.front()));
}

void find_environment(const DataContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::FindEnvironment& asked) {
  const bool is_path = asked.folder.starts_with('/') || asked.folder.starts_with("~/");
  if (!is_path || asked.folder.size() > artifact::max_path_bytes ||
      asked.folder.find('\0') != std::string::npos)
    return session.answer(question, wire::EnvironmentFound{});
  session.work_on<EnvironmentAnswer>(question, context, asked);
}

}  // namespace gpl::peer
