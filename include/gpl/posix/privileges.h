#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

#include "gpl/core/confinement.h"

/// The capabilities with which the system worker runs jobs under other accounts. Linux keeps them
/// per thread, and everything here changes only the calling thread.
namespace gpl::posix {

/// Returns true if this process is not root's and holds the capabilities of the system unit.
bool is_privileged();
/// Returns true if that process holds those capabilities.
bool has_privileges(pid_t process);
/// Gives up all capabilities permanently. Call it before the first thread starts.
void drop_privileges();

/// Selects the capabilities that are in effect during its lifetime. Does nothing unless
/// is_privileged().
class PrivilegeScope {
 public:
  enum class Use { none, signals, all };
  explicit PrivilegeScope(Use use);
  ~PrivilegeScope();
  PrivilegeScope(const PrivilegeScope&) = delete;
  PrivilegeScope& operator=(const PrivilegeScope&) = delete;

 private:
  std::uint64_t before_ = 0;
};

/// Accesses files as `account` during its lifetime. Requires is_privileged(), and aborts if the
/// kernel refuses, because the caller would continue with the worker's rights.
class AccountScope {
 public:
  explicit AccountScope(const JobAccount& account,
                        PrivilegeScope::Use use = PrivilegeScope::Use::none);
  ~AccountScope();
  AccountScope(const AccountScope&) = delete;
  AccountScope& operator=(const AccountScope&) = delete;

 private:
  PrivilegeScope privileges_;
  std::vector<gid_t> groups_before_;
};

std::vector<gid_t> supplementary_groups();

/// Switches to `account` permanently, without capabilities or a way to regain them. Refuses root.
/// Safe between vfork and exec. Returns false with errno set.
bool become_account(const JobAccount& account);
/// Keeps the next exec from passing capabilities on. Safe between vfork and exec.
bool withhold_privileges();

/// Lets a process of another account reopen this pipe, for example as /dev/stdout.
void share_pipe(int descriptor);

}  // namespace gpl::posix
