#include "peer/cluster/log/consensus_host.h"

#include <utility>

#include "gpl/posix/clock.h"
#include "peer/cluster/log/commit_pool.h"

namespace gpl::peer {
namespace {

class SystemConsensusHost final : public ConsensusHost, public Clock {
 public:
  SystemConsensusHost(posix::Loop& loop, std::string directory, bool is_ephemeral)
      : loop_(loop), directory_(std::move(directory)), is_ephemeral_(is_ephemeral) {}

  Moment now() const override { return loop_.now(); }
  Instant wall() const override { return posix::wall_clock(); }

  const Clock& clock() const override { return *this; }
  void post(Task task) override { loop_.post(std::move(task)); }
  void at_end_of_turn(Task task) override { loop_.at_end_of_turn(std::move(task)); }
  void set_timer(Moment when, Task task) override { timer_ = loop_.at(when, std::move(task)); }
  void cancel_timer() override { timer_.cancel(); }

  Result<std::shared_ptr<store::Disk>> open_disk() override {
    auto disk = store::FolderDisk::open(directory_);
    if (!disk.ok()) return std::move(disk).error();
    if (is_ephemeral_) disk.value()->skip_syncs();
    return std::shared_ptr<store::Disk>(std::move(disk).value());
  }

  std::unique_ptr<store::Committer> start_committer(store::Disk& disk, Task after_event) override {
    return std::make_unique<CommitPool>(loop_, disk, std::move(after_event));
  }

 private:
  posix::Loop& loop_;
  std::string directory_;
  bool is_ephemeral_;
  posix::Timer timer_;
};

}  // namespace

std::unique_ptr<ConsensusHost> make_system_host(posix::Loop& loop, std::string directory,
                                                bool is_ephemeral) {
  return std::make_unique<SystemConsensusHost>(loop, std::move(directory), is_ephemeral);
}

}  // namespace gpl::peer
