#include "peer/execution/isolation_watch.h"

#include <utility>

#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"

namespace gpl::peer {

void IsolationWatch::look() {
  using Checked = Result<attempt::IsolationSupport>;
  constexpr Duration trial_interval = seconds(20);
  if (std::exchange(is_checking_, true)) return;
  const bool is_due = !result_ || !result_->ok() || local_.loop.now() >= next_trial_;
  if (is_due) next_trial_ = local_.loop.now() + trial_interval;
  pool_.ask(
      ticket_,
      [last = is_due ? std::nullopt : result_, state = local_.state_folder]() -> Checked {
        if (const Status table = config::check_account_table(); !table.ok()) return table.error();
        return last ? *last : attempt::check_isolation(state);
      },
      [this](Checked checked) {
        is_checking_ = false;
        const bool is_first = !result_;
        const std::string before = problem();
        result_ = std::move(checked);
        if (problem() != before)
          local_.note(problem().empty() ? "jobs can be isolated again"
                                        : "taking no jobs: " + problem());
        if (is_first || problem() != before) changed_();
      });
}

std::string IsolationWatch::problem() const {
  constexpr std::size_t max_problem_bytes = 300;
  if (!result_ || result_->ok()) return "";
  return "cannot isolate jobs: " + printable(result_->error().message.substr(0, max_problem_bytes));
}

Finding IsolationWatch::finding() const {
  using Level = Finding::Level;
  if (!result_) return {Level::warn, "isolation", "the root helper has not responded yet"};
  if (!result_->ok())
    return {Level::fail, "isolation", "jobs cannot start: " + result_->error().message};
  return {
      Level::ok, "isolation",
      std::string("each user's new jobs run under a separate account; limits use ") +
          (result_->value().has_cgroups ? "cgroups" : "sampling, because no cgroup is delegated")};
}

}  // namespace gpl::peer
