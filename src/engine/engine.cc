#include "gpl/engine/engine.h"

#include <utility>

#include "engine/kubernetes/kubernetes_engine.h"
#include "engine/slurm/slurm_engine.h"

namespace gpl::engine {

std::unique_ptr<Engine> make_engine(EngineOptions options) {
  switch (options.pool.engine) {
    case EngineKind::slurm:
      return std::make_unique<SlurmEngine>(std::move(options));
    case EngineKind::kubernetes:
      return std::make_unique<KubernetesEngine>(std::move(options));
  }
  return nullptr;
}

}  // namespace gpl::engine
