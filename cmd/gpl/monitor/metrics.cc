#include "gpl/client/metrics.h"

#include "commands.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow metrics_rows[] = {peers_row};

constexpr const char* metrics_help =
    R"(Print the cluster's metrics once, in Prometheus's text format.

  gpl metrics
  gpl metrics | grep gpl_gpu_utilization

Usage: gpl metrics [OPTIONS]

An unknown value has no sample. For Prometheus to scrape, 'gpl web' serves
the same text at /metrics.
)";

int print_metrics(Call& call) {
  std::optional<Result<std::string>> text;
  const client::MetricsRequest request(*call.session,
                                       [&](Result<std::string> done) { text = std::move(done); });
  const Status waited = call.session->run_until([&] { return text.has_value(); });
  if (!waited.ok()) return complain_of_answer(waited.error(), *call.session);
  return text->ok() ? print_result("text", text->value())
                    : complain_of_answer(text->error(), *call.session);
}

}  // namespace

const Command metrics_command = {.name = "metrics",
                                 .summary = "print metrics in Prometheus's format",
                                 .run = print_metrics,
                                 .options = metrics_rows,
                                 .help = metrics_help,
                                 .needs = Needs::cluster};

}  // namespace gpl::cmd
