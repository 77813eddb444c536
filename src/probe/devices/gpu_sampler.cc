#include "gpl/probe/gpu_sampler.h"

#include <algorithm>
#include <csignal>
#include <functional>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "probe/devices/drm_sensors.h"
#include "probe/devices/nvidia_monitor.h"
#include "probe/devices/nvidia_side_queries.h"
#include "probe/devices/reading_store.h"
#include "probe/devices/sampler_stop.h"
#include "probe/devices/sampler_times.h"

namespace gpl::probe {
namespace {

/// The thread is detached because a driver can block it forever. It may run during process exit, so
/// `sample` must own its data and must not use static objects that have destructors.
void start_sampling_thread(const std::vector<Accelerator>& cards, ReadingStore& store,
                           std::function<void()> sample) {
  const sigset_t all = posix::blockable_signals();
  sigset_t previous;
  ::pthread_sigmask(SIG_SETMASK, &all, &previous);
  try {
    std::thread(std::move(sample)).detach();
  } catch (const std::system_error& error) {
    for (const Accelerator& card : cards)
      store.set_problem(card.id, std::string("cannot start a thread: ") + error.what());
  }
  ::pthread_sigmask(SIG_SETMASK, &previous, nullptr);
}

void sample_drm_card(const std::string& root, const Accelerator& card, SamplerTimes times,
                     ReadingStore& store, SamplerStop& stop) {
  DrmSensors sensors(SystemRoot(root), card);
  // An Intel card may have no values until its counters have been read twice.
  bool skips_reading = card.kind == AcceleratorKind::xpu;
  // A card that has never worked, such as one without a compute driver, cannot fail.
  bool has_worked = is_serviceable(card);
  do {
    const Instant now = posix::boot_clock();
    if (has_worked) store.set_deadline(card.id, now + times.silence + times.grace);
    const std::string fault = sensors.find_fault();
    if (fault.empty()) {
      has_worked = true;
      store.set_fault(card.id, std::nullopt);
    } else if (has_worked) {
      store.set_fault(card.id, GpuFault{DeviceOutage::faulty, fault});
    }
    const GpuReading reading = sensors.read(posix::awake_clock());
    if (reading.memory_used_bytes)
      store.set_processes(card.id, sensors.processes(), posix::boot_clock());
    if (!std::exchange(skips_reading, false)) store.record(card.id, reading, now);
  } while (stop.sleep(times.interval));
}

}  // namespace

struct GpuSampler::State {
  State(const std::vector<Accelerator>& cards, SamplerTimes sampler_times)
      : times(sampler_times), store(cards, times.silence, posix::boot_clock()) {}

  const SamplerTimes times;
  ReadingStore store;
  SamplerStop stop;
  NvidiaSideQueries::Link side_queries;
};

GpuSampler::GpuSampler(const std::vector<Accelerator>& cards, const DeviceProbeOptions& options,
                       Duration interval)
    : state_(std::make_shared<State>(cards,
                                     SamplerTimes(interval, milliseconds(options.deadline_ms)))) {
  std::vector<Accelerator> nvidia;
  for (const Accelerator& card : cards) {
    switch (card.kind) {
      case AcceleratorKind::cuda:
        nvidia.push_back(card);
        break;
      case AcceleratorKind::rocm:
      case AcceleratorKind::xpu:
        // Each card has its own thread, so that a hung card does not hide the others.
        start_sampling_thread({card}, state_->store, [state = state_, root = options.root, card] {
          sample_drm_card(root, card, state->times, state->store, state->stop);
        });
        break;
      case AcceleratorKind::mps:
        state_->store.set_problem(card.id, "measuring Apple GPUs is not supported");
        break;
    }
  }
  if (nvidia.empty()) return;
  start_sampling_thread(nvidia, state_->store, [state = state_, nvidia, options] {
    NvidiaMonitor(nvidia, options, state->times, state->store, state->stop, state->side_queries)
        .run();
  });
  start_sampling_thread({}, state_->store, [state = state_, nvidia, options] {
    NvidiaSideQueries(nvidia, options, state->times, state->store, state->side_queries).run();
  });
}

GpuSampler::~GpuSampler() {
  state_->stop.request();
  state_->side_queries.stop.request();
}

GpuReadings GpuSampler::latest() const { return state_->store.latest(posix::boot_clock()); }

}  // namespace gpl::probe
