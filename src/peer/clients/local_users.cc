#include "peer/clients/local_users.h"

#include <utility>

#include "gpl/config/job_accounts.h"
#include "gpl/config/user_accounts.h"
#include "gpl/probe/user_directory.h"

namespace gpl::peer {

void LocalUsers::identify(Caller caller, std::function<void(Caller)> done) {
  const std::uint32_t uid = caller.submitter.uid;
  const auto read_files = [uid] {
    return Lookup{config::find_listed_user_name(uid), config::shares_accounts(),
                  config::is_personal_id(uid)};
  };
  const auto finish = [this, caller = std::move(caller), done = std::move(done)](
                          const Lookup& lookup) { done(completed(caller, lookup)); };
  pool_.ask(ticket_, read_files, [this, uid, finish](const Lookup& listed) {
    if (listed.name.ok()) return finish(listed);
    const auto query_directory = [uid, listed] {
      return Lookup{config::find_user_name(uid), listed.shares_accounts, listed.is_personal};
    };
    // Lengthy work leaves a thread to the users in /etc/passwd.
    pool_.ask(ticket_, query_directory, finish, Pool::Length::lengthy);
  });
}

Caller LocalUsers::completed(Caller caller, const Lookup& lookup) {
  const std::uint32_t uid = caller.submitter.uid;
  if (lookup.shares_accounts.ok()) shares_accounts_ = lookup.shares_accounts.value();
  if (lookup.name.ok()) names_[uid] = lookup.name.value();
  const bool is_shared = shares_accounts_ && lookup.is_personal;
  if (const auto name = names_.find(uid); name != names_.end()) {
    caller.user_name = name->second.substr(0, JobDescription::max_submitted_by_bytes);
    if (is_shared && probe::is_valid_user_name(name->second))
      caller.submitter.account = name->second;
  } else if (is_shared) {
    caller.submit_error =
        Error{Code::denied, "cannot determine your account: " + lookup.name.error().message +
                                ". Submit again when this machine's user directory responds"};
  }
  return caller;
}

}  // namespace gpl::peer
