#include "gpl/engine/allocation.h"
#include "gpl/engine/engine.h"

namespace gpl::engine {
namespace {

class MissingEngine : public Engine {
  Result<DryRun> dry_run() override { return error_; }
  EngineSubmission submit(std::uint64_t, const std::string&) override { return {}; }
  Result<std::vector<EngineAllocation>> poll(const std::vector<AllocationName>&) override {
    return error_;
  }
  Status cancel(const std::vector<AllocationName>&) override { return error_; }
  void clean_up(const AllocationName&) override {}
  Result<std::string> read_log(std::uint64_t) override { return error_; }

  Error error_{Code::unsupported, "this gpl has no driver for that engine"};
};

}  // namespace

std::unique_ptr<Engine> make_engine(EngineOptions) { return std::make_unique<MissingEngine>(); }
Result<probe::Lending> restrict_to_allocation(probe::Lending lending) { return lending; }
std::optional<Duration> allocation_time_left() { return std::nullopt; }
void remove_allocation_variables() {}

}  // namespace gpl::engine
