#include "gpl/views/resources_json.h"

#include "gpl/views/resource_totals.h"

namespace gpl::views {
namespace {

Json resource_sample_json(const wire::ResourceSample& sample) {
  return {{"cpu_percent", or_null(sample.cpu_percent)},
          {"memory_bytes", or_null(sample.memory_bytes)},
          {"gpu_percent", or_null(sample.gpu_percent)},
          {"gpu_memory_bytes", or_null(sample.gpu_memory_bytes)}};
}

Json resource_figures_json(const wire::MachineResources& resources) {
  const wire::ResourceTotals& totals = resources.totals;
  return {
      {"cpu_ms", totals.run_ms > 0 ? Json(totals.cpu_ms) : Json(nullptr)},
      {"mean_cpus", or_null(mean_cpus(totals))},
      {"peak_memory_bytes", or_null(totals.peak_memory_bytes)},
      {"mean_gpu_percent", or_null(mean_gpu_percent(totals))},
      {"peak_gpu_memory_bytes", or_null(totals.peak_gpu_memory_bytes)},
      {"reserved",
       {{"cpus", or_null(resources.cpus)},
        {"memory_bytes", or_null(resources.memory_bytes)},
        {"gpus", or_null(resources.gpus)},
        {"gpu_memory_bytes", or_null(resources.gpu_memory_bytes)}}},
      {"current", resources.current ? resource_sample_json(*resources.current) : Json(nullptr)}};
}

}  // namespace

Json resources_json(const wire::JobResources& resources, bool with_history) {
  Json json = resource_figures_json(combine_machines(resources));
  Json idle_gpus = Json::array();
  json["machines"] = list_of(resources.machines, [&](const wire::MachineResources& machine) {
    for (const wire::IdleGpu& idle : machine.idle)
      idle_gpus.push_back(
          {{"peer", machine.name}, {"device", idle.device}, {"idle_ms", idle.duration}});
    Json row = {{"peer", machine.name}};
    row.update(resource_figures_json(machine));
    if (!with_history) return row;
    row["history_start_ms"] = machine.history_start;
    row["history_step_ms"] = machine.history_step;
    row["history"] = list_of(machine.history, resource_sample_json);
    return row;
  });
  json["idle_gpus"] = std::move(idle_gpus);
  json["unreachable"] = resources.unreachable;
  return json;
}

}  // namespace gpl::views
