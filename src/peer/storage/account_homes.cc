#include "peer/storage/account_homes.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

#include "gpl/config/system_worker.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"
#include "peer/storage/disk_usage.h"

namespace gpl::peer {
namespace {

/// For an owner who has no job in the history (blocking).
std::string name_without_jobs(const Submitter& owner, PeerId self) {
  if (!owner.person->empty()) return *owner.person;
  if (owner.client.empty() && owner.peer == self) return probe::user_name(owner.uid);
  return config::account_key_of(owner);
}

/// The directory itself may be mounted for the account.
Status remove_contents(const std::string& path) {
  const Result<posix::Fd> directory = posix::open_folder(path);
  auto names = directory.ok() ? posix::names_in(directory.value().get()) : directory.error();
  if (!names.ok()) return names.error();
  // The freed space lets the owner's next job start, which must not write into these entries.
  for (std::string& name : names.value())
    if (std::string aside = ".gpl-removed-" + hex(posix::some_number());
        ::renameat(directory.value().get(), name.c_str(), directory.value().get(), aside.c_str()) ==
        0)
      name = std::move(aside);
  Status result = success();
  for (const std::string& name : names.value())
    if (Status removed = posix::remove_tree_at(directory.value().get(), name); !removed.ok())
      result = std::move(removed);
  return result;
}

}  // namespace

void AccountHomes::find(const Done& done, std::function<void(std::vector<Home>)> found) {
  if (!config::is_system_state(local_.state_folder)) return found({});
  const auto list = [self = local_.identity.peer]() -> Result<std::vector<Home>> {
    const auto places = config::list_reserved_homes(self);
    if (!places.ok()) return places.error();
    std::vector<Home> homes;
    for (const config::ReservedHome& place : places.value())
      homes.push_back({place, name_without_jobs(place.owner, self)});
    return homes;
  };
  const auto name = [this, done,
                     found = std::move(found)](const Result<std::vector<Home>>& listed) {
    if (!listed.ok()) return done({{}, {local_.identity.name + ": " + listed.error().message}});
    const auto people = std::make_shared<std::map<std::string, std::string>>();
    const auto visit = [people](const JobRecord& job) {
      if (const std::string_view person = person_of(job.submitter, *job.description);
          !person.empty())
        (*people)[config::account_key_of(job.submitter)] = person;
    };
    replicated_.walk_jobs(ticket_, visit, [people, found, homes = listed.value()](bool) mutable {
      for (Home& home : homes)
        if (const auto known = people->find(config::account_key_of(home.place.owner));
            known != people->end())
          home.person = known->second;
      found(std::move(homes));
    });
  };
  pool_.ask(ticket_, list, name, Pool::Length::lengthy);
}

void AccountHomes::measure(Instant deadline, const Done& done) {
  find(done, [this, deadline, done](std::vector<Home> homes) {
    const auto work = [homes = std::move(homes), deadline, interrupted = interrupted_] {
      wire::DiskUsage all;
      std::map<std::string, std::uint64_t> by_person;
      for (const Home& home : homes) {
        const wire::DiskUsage own = measure_disk_usage(
            home.place.path, [&] { return *interrupted || posix::awake_clock() > deadline; });
        by_person[home.person] += wire::total_bytes(own);
        all.is_complete = all.is_complete && own.is_complete;
      }
      for (const auto& [person, bytes] : by_person) all.homes->push_back({person, bytes});
      std::ranges::stable_sort(*all.homes, std::greater{}, &wire::HomeUsage::bytes);
      return wire::DataSets{{}, {}, std::vector{all}};
    };
    pool_.ask(ticket_, work, done, Pool::Length::lengthy);
  });
}

const JobRecord* AccountHomes::find_user(const Home& home) const {
  const ClusterState& state = *replicated_.known_state();
  for (const AttemptId id : state.placed_on(local_.identity.peer))
    if (const JobRecord* job = state.find_job(state.find_placed(id)->job);
        config::account_key_of(job->submitter) == config::account_key_of(home.place.owner))
      return job;
  return nullptr;
}

void AccountHomes::clear(const wire::ClearHome& request, const Done& done) {
  find(done, [this, request, done](std::vector<Home> homes) {
    const std::string& peer = local_.identity.name;
    if (replicated_.known_state() == nullptr)
      return done({{}, {peer + " is still starting. Try again in a moment"}});
    wire::DataSets response{{}, {}, std::vector{wire::DiskUsage{peer}}};
    std::erase_if(homes, [&](const Home& home) {
      if (request.person.empty()
              ? config::account_key_of(home.place.owner) != config::account_key_of(request.caller)
              : home.person != request.person)
        return true;
      const JobRecord* user = find_user(home);
      if (user != nullptr)
        response.problems.push_back(peer + ": " + name_of_job(user->id) +
                                    " is using the home. Wait for it to end, or cancel it");
      return user != nullptr;
    });
    const auto work = [homes = std::move(homes), response, peer] {
      wire::DataSets result = response;
      for (const Home& home : homes)
        if (const Status removed = remove_contents(home.place.path); removed.ok())
          result.usage->front().homes->push_back({home.person});
        else
          result.problems.push_back(peer + ": " + printable(removed.error().message));
      return result;
    };
    pool_.ask(ticket_, work, done, Pool::Length::lengthy);
  });
}

}  // namespace gpl::peer
