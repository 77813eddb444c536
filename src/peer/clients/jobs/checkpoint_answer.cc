#include <optional>
#include <utility>

#include "peer/clients/answers.h"
#include "peer/storage/manifest_fetch.h"

namespace gpl::peer {
namespace {

constexpr Duration manifest_timeout = seconds(30);

/// Proposes the checkpoint of a machine with the role worker, once that has shown the manifest.
class CheckpointAnswer : public AnsweringWith<CheckpointContext> {
 public:
  CheckpointAnswer(ClientSession& session, OpenQuestion question, const CheckpointContext& context,
                   command::Checkpoint checkpoint)
      : AnsweringWith(session, std::move(question), context), checkpoint_(std::move(checkpoint)) {}

  void begin() override {
    const ClusterState* state = context().replicated.state();
    if (state == nullptr || checkpoint_.attempt.attempt >= state->next_attempt())
      return answer(wire::Again{"this peer has not applied the assignment yet"});
    const PeerId worker = session().caller().worker;
    const PlacedTasks* placed = state->find_under_way(checkpoint_.attempt);
    if (placed == nullptr || placed->peer != worker)
      return refuse({Code::denied, "permission denied: this worker does not run that attempt"});
    // The worker is asked even if this peer has the manifest.
    proof_.emplace(
        ManifestFetch::Dependencies{context().local.loop, context().pool, context().bulk}, worker,
        checkpoint_.tree, manifest_timeout,
        guarded([this](const Result<artifact::EncodedTree>& manifest) { propose_if(manifest); }));
  }

 private:
  void propose_if(const Result<artifact::EncodedTree>& manifest) {
    if (!manifest.ok() && manifest.error().code != Code::busy) return refuse(manifest.error());
    if (!manifest.ok()) return answer(wire::Again{manifest.error().message});
    context().replicated.propose(checkpoint_, guarded([this](const Result<Applied>& applied) {
                                   if (!applied.ok())
                                     return answer(wire::Again{applied.error().message});
                                   const std::optional<Error>& refused = applied.value().refused;
                                   refused ? refuse(*refused) : answer(wire::Done{});
                                 }));
  }

  command::Checkpoint checkpoint_;
  std::optional<ManifestFetch> proof_;
};

}  // namespace

void record_checkpoint(const CheckpointContext& context, ClientSession& session,
                       const OpenQuestion& question, const wire::RecordCheckpoint& asked) {
  session.work_on<CheckpointAnswer>(question, context, asked.checkpoint);
}

}  // namespace gpl::peer
