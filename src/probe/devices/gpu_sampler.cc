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
#include "probe/devices/reading_store.h"
#include "probe/devices/sampler_stop.h"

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

void sample_drm_card(const std::string& root, const Accelerator& card, Duration interval,
                     ReadingStore& store, SamplerStop& stop) {
  DrmSensors sensors(SystemRoot(root), card);
  // An Intel card may have no values until its counters have been read twice.
  if (card.kind == AcceleratorKind::xpu) {
    sensors.read(posix::awake_clock());
    if (!stop.sleep(interval)) return;
  }
  do {
    const GpuReading reading = sensors.read(posix::awake_clock());
    store.record(card.id, reading, posix::boot_clock());
  } while (stop.sleep(interval));
}

}  // namespace

struct GpuSampler::State {
  State(const std::vector<Accelerator>& cards, Duration max_age)
      : store(cards, max_age, posix::boot_clock()) {}

  ReadingStore store;
  SamplerStop stop;
};

GpuSampler::GpuSampler(const std::vector<Accelerator>& cards, const DeviceProbeOptions& options,
                       Duration interval)
    : state_(std::make_shared<State>(
          cards, milliseconds(std::max(options.deadline_ms, 3 * interval.count_ms)))) {
  std::vector<Accelerator> nvidia;
  for (const Accelerator& card : cards) {
    switch (card.kind) {
      case AcceleratorKind::cuda:
        nvidia.push_back(card);
        break;
      case AcceleratorKind::rocm:
      case AcceleratorKind::xpu:
        // Each card has its own thread, so that a hung card does not hide the others.
        start_sampling_thread({card}, state_->store,
                              [state = state_, root = options.root, card, interval] {
                                sample_drm_card(root, card, interval, state->store, state->stop);
                              });
        break;
      case AcceleratorKind::mps:
        state_->store.set_problem(card.id, "measuring Apple GPUs is not supported");
        break;
    }
  }
  if (nvidia.empty()) return;
  start_sampling_thread(nvidia, state_->store, [state = state_, nvidia, options, interval] {
    NvidiaMonitor(options, interval, state->store, state->stop).run(nvidia);
  });
}

GpuSampler::~GpuSampler() { state_->stop.request(); }

GpuReadings GpuSampler::latest() const { return state_->store.latest(posix::boot_clock()); }

}  // namespace gpl::probe
