#include "peer/results/mirror_syncs.h"

#include <cstddef>
#include <string>
#include <vector>

namespace gpl::peer {
namespace {

constexpr std::size_t max_copies_per_sync = 500;

}  // namespace

void MirrorSyncs::add(FinishedMirror copy, Duration max_delay, Done done) {
  if (copy.record)
    return records_.add(copy.record, max_delay,
                        [sizes = copy.record->sizes, done = std::move(done)](const Status& status) {
                          status.ok() ? done(sizes) : done(status.error());
                        });
  const Fence attempt = copy.subject.fence;
  waiting_.insert_or_assign(attempt, std::pair(std::move(copy), std::move(done)));
  schedule(waiting_.size() >= max_copies_per_sync ? Duration{} : max_delay);
}

void MirrorSyncs::hurry(const Fence& attempt) {
  if (waiting_.contains(attempt)) schedule({});
  if (records_.is_waiting(attempt)) records_.flush();
}

void MirrorSyncs::remove(const Fence& attempt) {
  waiting_.erase(attempt);
  records_.remove(attempt);
  if (!is_writing(attempt)) remove_directory(attempt);
}

void MirrorSyncs::remove_directory(const Fence& attempt) {
  if (const std::string name = folders_.move_away(attempt); !name.empty())
    pool_.submit([folders = folders_, name] { folders.remove(name); }, Pool::Length::lengthy);
}

void MirrorSyncs::schedule(Duration max_delay) {
  const Moment at = loop_.now() + max_delay;
  if (due_at_ && *due_at_ <= at) return;
  due_at_ = at;
  if (writing_.empty()) next_batch_ = loop_.at(at, [this] { write_batch(); });
}

void MirrorSyncs::write_batch() {
  std::vector<FinishedMirror> batch;
  std::vector<std::pair<Fence, Done>> callbacks;
  while (!waiting_.empty() && batch.size() < max_copies_per_sync) {
    auto next = waiting_.extract(waiting_.begin());
    writing_.insert(next.key());
    batch.push_back(std::move(next.mapped().first));
    callbacks.emplace_back(next.key(), std::move(next.mapped().second));
  }
  if (waiting_.empty()) due_at_.reset();
  if (batch.empty()) return;
  pool_.ask(
      ticket_,
      [folders = folders_, cap = cap_bytes_, batch = std::move(batch)] {
        return folders.complete(batch, cap);
      },
      [this,
       callbacks = std::move(callbacks)](const std::vector<Result<MirrorFolders::Sizes>>& results) {
        for (std::size_t i = 0; i < callbacks.size(); ++i) {
          writing_.erase(callbacks[i].first);
          callbacks[i].second(results[i]);
        }
        if (due_at_) next_batch_ = loop_.at(*due_at_, [this] { write_batch(); });
      },
      Pool::Length::lengthy);
}

}  // namespace gpl::peer
