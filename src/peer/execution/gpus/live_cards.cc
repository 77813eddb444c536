#include "peer/execution/gpus/live_cards.h"

#include <algorithm>
#include <utility>

#include "gpl/config/job_environment.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

/// The time of a reading is derived from its age, so it varies slightly from one poll to the next.
constexpr Duration reading_time_jitter = milliseconds(200);
constexpr std::size_t max_outage_reason_bytes = 300;
constexpr std::size_t max_quoted_device_bytes = 64;

CardFile load_card_file(const LocalPeer& local) {
  Result<CardFile> file = read_card_file(local.state_folder);
  if (file.ok()) return std::move(file).value();
  local.note(file.error().message + ". GPUs that were drained accept jobs again");
  return {};
}

bool offers_any_device(const Lending& lending) {
  return !lending.devices || !lending.devices->empty();
}

const Accelerator* card_with_id(const std::vector<Accelerator>& cards, const std::string& id) {
  const auto found = std::ranges::find(cards, id, &Accelerator::id);
  return found != cards.end() ? &*found : nullptr;
}

bool is_unanswered(const ProbeProblem& problem) { return !problem.exit; }

/// Whether the card has clearly more room than was published.
bool has_unpublished_room(const Accelerator& card, std::optional<std::uint64_t> used_bytes) {
  if (!used_bytes || !card.memory_bytes || !*card.outside_bytes) return false;
  return *used_bytes + *card.memory_bytes / 128 < **card.outside_bytes ||
         (is_busy(card) && *used_bytes <= *card.memory_bytes / 2);
}

}  // namespace

LiveCards::LiveCards(const Dependencies& deps, ClusterEvents& events)
    : deps_(deps),
      file_(load_card_file(deps.local)),
      inventory_(file_.working, deps.lending.devices.value_or(std::vector<std::string>())),
      awaits_gpus_(offers_any_device(deps.lending)) {
  publish();
  events.tick.subscribe(ticket_, [this] { probe_if_due(); });
  events.state_changed.subscribe(ticket_, [this] { note_assignments(); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { note_assignments(); });
}

void LiveCards::start() {
  is_started_ = true;
  probe_if_due();
}

void LiveCards::keep_offered(std::vector<Accelerator>& cards) const {
  keep_visible_cards(deps_.visible_cards, cards);
  keep_lent_cards(deps_.lending, cards);
}

std::vector<Accelerator> LiveCards::preceding_cards() const {
  if (!names_by_index()) return {};
  std::vector<Accelerator> cards = inventory_.cards();
  std::erase_if(cards, [&](const Accelerator& card) {
    return !card.usable || card_with_id(watched_, card.id) != nullptr ||
           std::ranges::none_of(watched_, [&](const Accelerator& offered) {
             return offered.kind == card.kind && offered.index > card.index;
           });
  });
  return cards;
}

void LiveCards::watch_preceding_cards(const probe::GpuReadings& readings) {
  const bool has_fault = std::ranges::any_of(preceding_cards(), [&](const Accelerator& card) {
    return readings.faults.contains(card.id);
  });
  if (std::exchange(has_preceding_fault_, has_fault) != has_fault) changed.publish();
}

ProbeSchedule::Needs LiveCards::probe_needs() const {
  ProbeSchedule::Needs needs;
  // Probes would disturb the owner of a drained machine, who may be reloading the driver.
  const PeerRecord* self = own_record();
  if (!offers_any_device(deps_.lending) ||
      (self != nullptr && self->offer.closed == draining_word && deps_.replicated.is_drained()))
    return needs;
  needs.is_awaited = awaits_gpus_;
  needs.is_abnormal = !failure_.empty() || has_forgotten_ || inventory_.is_shifted() ||
                      !std::ranges::all_of(published_, is_serviceable);
  for (const auto& [device, evidence] : evidence_) {
    const Accelerator* card = card_with_id(published_, device);
    if (card == nullptr || *card->drained) continue;
    if (*card->outage != DeviceOutage::none) needs.is_awaited = true;
    if (evidence.is_measured || card->kind == AcceleratorKind::mps) continue;
    needs.is_unsampled = true;
    // Good news is published only after a later sample has confirmed it.
    if (has_unpublished_room(*card, evidence.used_bytes)) needs.is_awaited = true;
  }
  return needs;
}

void LiveCards::probe_if_due() {
  const Moment now = deps_.local.loop.now();
  if (!is_started_ || is_probing_ || !schedule_.is_due(now, probe_needs())) return;
  is_probing_ = true;
  schedule_.started();
  deps_.pool.ask(
      ticket_,
      [cards = inventory_.working(), is_ending = is_ending_, is_first = !is_probed_,
       directory = deps_.local.state_folder]() mutable {
        probe::DeviceProbeOptions options;
        options.given_up = is_ending.get();
        options.loads_nvidia_uvm = true;
        probe::DeviceReport report = probe::probe_devices(options);
        cards.insert(cards.end(), report.accelerators.begin(), report.accelerators.end());
        Probed probed{std::move(report), ReservedCards(cards)};
        if (is_first && !probed.reserved.empty())
          probed.foreign_holds = find_foreign_holds(probed.report.accelerators, directory);
        return probed;
      },
      [this, now](Probed probed) { take_probe(std::move(probed), now); }, Pool::Length::lengthy);
}

void LiveCards::take_probe(Probed probed, Moment started_at) {
  is_probing_ = false;
  schedule_.finished(deps_.local.loop.now());
  probe::DeviceReport& report = probed.report;
  const CardInventory::Update update = inventory_.update(
      report.accelerators, report.problems, probed.reserved.empty() && assigned_.empty());
  if (update.has_recovered && is_probed_) ++recoveries_;
  for (const std::string& device : update.forgotten) {
    deps_.local.note(device + " is forgotten, because no driver lists it any more");
    has_forgotten_ = true;
  }
  if (update.has_renumbered) {
    deps_.local.note("the driver has renumbered the GPUs. 'gpl devices' shows their new IDs");
    watch_ = {};
    evidence_.clear();
  }
  const std::string failure = nvidia_failure(report.accelerators, report.problems);
  if (failure_.empty() && !failure.empty() && offers_any_device(deps_.lending))
    deps_.local.note("cannot list the NVIDIA GPUs, and will keep trying: " + printable(failure));
  if (!failure_.empty() && failure.empty() && !report.accelerators.empty())
    deps_.local.note("the NVIDIA driver responds again");
  failure_ = failure;

  watched_ = inventory_.cards();
  keep_offered(watched_);
  std::erase_if(watched_, [](const Accelerator& card) { return !is_serviceable(card); });
  std::erase_if(evidence_,
                [&](const auto& each) { return card_with_id(watched_, each.first) == nullptr; });
  note_assignments();
  note_reservations(probed.reserved);
  // The client that has started this peer asks at once, so these cannot wait for a second poll.
  if (!is_probed_)
    foreign_holds_ = hold_filter_.start(probed.foreign_holds, deps_.local.loop.now());
  for (const Accelerator& card : watched_) observe_probed(card, started_at);

  // A pool would conclude from a timeout that its workers have no GPUs.
  const bool may_be_slow = deps_.local.is_ephemeral && !deps_.lending.devices &&
                           std::ranges::any_of(report.problems, is_unanswered);
  const bool awaits =
      !failure.empty() && (may_be_slow || names_unlisted_nvidia_card(deps_.lending, watched_));
  const bool has_probe_news = !is_probed_ || awaits != awaits_gpus_ || report.problems != problems_;
  awaits_gpus_ = awaits;
  problems_ = std::move(report.problems);
  publish(has_probe_news);
  if (std::vector<Accelerator> working = inventory_.working(); working != file_.working) {
    file_.working = std::move(working);
    save([this](const Status& saved) {
      if (!saved.ok()) deps_.local.note(saved.error().message);
    });
  }
}

void LiveCards::observe_probed(const Accelerator& card, Moment started_at) {
  Evidence& evidence = evidence_[card.id];
  // A sampler that fails although the driver works must not keep the card away for ever.
  if (card.usable && evidence.fault && evidence.fault_since <= started_at &&
      (evidence.fault->outage == DeviceOutage::unknown || !evidence.is_fault_current))
    evidence.is_fault_refuted = true;
  if (!card.usable || !evidence.is_measured)
    observe(card, {.taken_at = started_at, .used_bytes = card.memory_used_bytes});
}

void LiveCards::observe_fault(const Accelerator& card, const probe::GpuFault& fault) {
  Evidence& evidence = evidence_[card.id];
  if (!evidence.fault || evidence.fault->outage != fault.outage) {
    evidence.fault_since = deps_.local.loop.now();
    evidence.is_fault_refuted = false;
    schedule_.request();
  }
  if (fault.outage == DeviceOutage::faulty) evidence.is_fault_refuted = false;
  evidence.fault = fault;
  if (!evidence.is_fault_refuted) observe(card, {.taken_at = evidence.sampled_at});
}

/// A card is healthy only if the last probe and the sampler agree on that.
void LiveCards::observe(const Accelerator& card, CardSample sample) {
  Evidence& evidence = evidence_[card.id];
  if (!card.usable) {
    sample.outage = *card.outage;
    sample.reason = card.problems.front();
  } else if (evidence.fault && !evidence.is_fault_refuted) {
    sample.outage = evidence.fault->outage;
    sample.reason = evidence.fault->reason;
  }
  sample.reason = printable(std::string_view(sample.reason).substr(0, max_outage_reason_bytes));
  if (sample.taken_at < evidence.sampled_at) {
    if (sample.outage == DeviceOutage::none) return;
    sample.taken_at = evidence.sampled_at;
  }
  evidence.sampled_at = sample.taken_at;
  evidence.used_bytes = sample.used_bytes;
  watch_.observe(card, sample);
}

void LiveCards::take(const probe::GpuReadings& readings) {
  const Moment now = deps_.local.loop.now();
  Samples samples;
  for (const Accelerator& card : watched_) {
    Evidence& evidence = evidence_[card.id];
    const auto fault = readings.faults.find(card.id);
    const auto reading = readings.by_device.find(card.id);
    const auto age = readings.ages.find(card.id);
    evidence.is_fault_current = fault != readings.faults.end();
    evidence.is_measured = false;
    if (evidence.is_fault_current) {
      observe_fault(card, fault->second);
    } else if (reading != readings.by_device.end() && age != readings.ages.end()) {
      std::optional<std::uint64_t> used_bytes = reading->second.memory_used_bytes;
      Duration sample_age = age->second;
      if (*card.counts_processes) {
        used_bytes.reset();
        if (const auto list = readings.processes.find(card.id); list != readings.processes.end()) {
          used_bytes = 0;
          for (const probe::GpuProcess& process : list->second) *used_bytes += process.memory_bytes;
          // The watch then knows whether the list could include a job that has ended.
          sample_age = readings.process_ages.at(card.id);
        }
      }
      evidence.is_measured = used_bytes || !card.memory_used_bytes;
      if (std::exchange(evidence.fault, std::nullopt) && !card.usable) schedule_.request();
      const Moment taken_at = now + milliseconds(-sample_age.count_ms);
      if (taken_at > evidence.sampled_at + reading_time_jitter)
        samples[card.id] = {.taken_at = taken_at, .used_bytes = used_bytes};
    }
  }
  log_events(readings);
  watch_preceding_cards(readings);
  publish();
  attribute(std::move(samples), readings);
  probe_if_due();
}

/// Finds out who uses the cards, and only then passes the samples on. Reservations are also read
/// between samples, so that short jobs of others are noticed.
void LiveCards::attribute(Samples samples, const probe::GpuReadings& readings) {
  if (is_attributing_ || (watched_.empty() && turns_->empty())) return;
  is_attributing_ = true;
  CardDemand demand;
  if (const ClusterState* state = deps_.replicated.known_state();
      state != nullptr && (!foreign_holds_.empty() || !turns_->empty()))
    demand = find_card_demand(*state, deps_.local.identity.peer, posix::wall_clock());
  deps_.pool.ask(
      ticket_,
      [cards = watched_, samples = std::move(samples), processes = readings.processes,
       directory = deps_.local.state_folder, turns = turns_, demand = std::move(demand),
       now = deps_.local.loop.now()]() mutable {
        for (auto& [device, sample] : samples) {
          sample.foreign_bytes = foreign_gpu_bytes(processes[device]);
          sample.lists_processes = can_attribute(processes[device]);
        }
        Attributed found{std::move(samples), ReservedCards(cards)};
        if (!found.reserved.empty()) found.foreign_holds = find_foreign_holds(cards, directory);
        turns->update(cards, demand, found.foreign_holds, directory, now);
        return found;
      },
      [this](const Attributed& found) {
        is_attributing_ = false;
        note_assignments();
        note_reservations(found.reserved);
        for (const auto& [device, sample] : found.samples)
          if (const Accelerator* card = card_with_id(watched_, device)) observe(*card, sample);
        ForeignHolds holds = hold_filter_.update(found.foreign_holds, deps_.local.loop.now());
        if (found.samples.empty() && holds == foreign_holds_) return;
        foreign_holds_ = std::move(holds);
        publish();
      });
}

void LiveCards::note_assignments() {
  if (is_probed_ && published_.empty()) return assigned_.clear();
  const Moment now = deps_.local.loop.now();
  // These were in use until now.
  for (const std::string& device : assigned_) watch_.note_use(device, now);
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  assigned_.clear();
  for (const AttemptId id : state->placed_on(deps_.local.identity.peer)) {
    for (const DeviceClaim& claim : state->find_placed(id)->allocation.devices) {
      const auto [device, is_new] =
          assigned_.insert(device_id(claim.device.kind, claim.device.index));
      if (is_new) watch_.note_use(*device, now);
    }
  }
}

void LiveCards::note_reservations(const ReservedCards& reserved) {
  for (const Accelerator& card : watched_)
    if (reserved.contains(card)) watch_.note_use(card.id, deps_.local.loop.now());
}

void LiveCards::attempt_ended(const EndedAttempt& ended) {
  if (assigned_.empty()) return;
  const ClusterState* state = deps_.replicated.known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(ended.fence) : nullptr;
  if (placed == nullptr) return;
  const bool has_failed =
      ended.outcome != Outcome(Exited{0}) && !std::holds_alternative<Cancelled>(ended.outcome);
  // A function's interpreter stays on the card.
  const bool leaves_card =
      ended.started_at && !state->find_job(placed->job)->description->spec.calls;
  for (const DeviceClaim& claim : state->holder_of(*placed).allocation.devices) {
    const auto found = evidence_.find(device_id(claim.device.kind, claim.device.index));
    if (found == evidence_.end()) continue;
    if (leaves_card && found->second.is_measured && !claim.shared_memory_bytes &&
        claim.device.slice.empty())
      watch_.note_turnover(found->first);
    if (has_failed && !found->second.is_measured && claim.device.kind != AcceleratorKind::mps)
      schedule_.request();
  }
}

/// `has_probe_news`: a probe has changed more than the cards, as the first one always does.
void LiveCards::publish(bool has_probe_news) {
  std::vector<Accelerator> cards = inventory_.cards();
  for (Accelerator& card : cards) {
    card.memory_used_bytes.reset();
    card.when_busy = deps_.when_busy;
    card.drained = file_.drained.contains(drain_key(card));
    if (card_with_id(watched_, card.id) == nullptr) continue;
    // The watch keeps the first reason, so a message that varies does not change the offer.
    if (!card.usable) card.problems.clear();
    watch_.publish(card);
    if (const auto holds = foreign_holds_.find(card.id); holds != foreign_holds_.end())
      *card.foreign_holds = holds->second;
    log_transition(card);
  }
  if (cards == published_ && !has_probe_news) return;
  published_ = std::move(cards);
  is_probed_ = is_probed_ || has_probe_news;
  changed.publish();
}

void LiveCards::log_transition(const Accelerator& card) const {
  const Accelerator* before = is_probed_ ? card_with_id(published_, card.id) : nullptr;
  if (*card.outage != (before != nullptr ? *before->outage : DeviceOutage::none))
    deps_.local.note(*card.outage == DeviceOutage::none
                         ? card.id + " works again"
                         : card.id + " is " + std::string(withdrawal_name(card)) +
                               " and gets no new jobs: " + card.problems.front());
  if (is_busy(card) != (before != nullptr && is_busy(*before)))
    deps_.local.note(card.id + (is_busy(card) ? " is busy" : " is no longer busy") +
                     ": programs outside gpl use " +
                     format_memory_size(card.outside_bytes->value_or(0)));
}

void LiveCards::log_events(const probe::GpuReadings& readings) {
  const Moment now = deps_.local.loop.now();
  // A new sampler counts from zero.
  if (readings.event_count < logged_events_) logged_events_ = 0;
  if (readings.event_count == logged_events_ || now < logs_events_from_) return;
  const std::uint64_t earlier = readings.event_count - logged_events_ - 1;
  deps_.local.note("nvidia-smi reports: " + readings.last_event +
                   (earlier > 0 ? " (after " + counted(earlier, "other event") + ")" : ""));
  logged_events_ = readings.event_count;
  logs_events_from_ = now + seconds(60);
}

const PeerRecord* LiveCards::own_record() const {
  const ClusterState* state = deps_.replicated.known_state();
  return state != nullptr ? state->find_peer(deps_.local.identity.peer) : nullptr;
}

bool LiveCards::is_drained_and_free(const std::string& device) const {
  const PeerRecord* self = own_record();
  if (self == nullptr || assigned_.contains(device)) return false;
  const Accelerator* recorded = card_with_id(self->offer.accelerators, device);
  return recorded != nullptr && *recorded->drained;
}

void LiveCards::set_drained(const std::string& device, bool is_drained, Done done) {
  std::vector<Accelerator> offered = published_;
  keep_offered(offered);
  const Accelerator* card = card_with_id(offered, device);
  if (card == nullptr) {
    std::vector<std::string> ids;
    ids.reserve(offered.size());
    for (const Accelerator& each : offered) ids.push_back(each.id);
    const std::string known = !ids.empty()   ? "It offers " + in_words(ids)
                              : awaits_gpus_ ? "Its driver has not listed any GPU yet"
                                             : "It offers no GPUs";
    return done(Error{Code::not_found, deps_.local.identity.name + " has no GPU " +
                                           in_quotes(device.substr(0, max_quoted_device_bytes)) +
                                           ". " + known});
  }
  if (is_drained) {
    file_.drained.insert(drain_key(*card));
  } else {
    file_.drained.erase(drain_key(*card));
    schedule_.reset();
  }
  if (is_drained != *card->drained)
    deps_.local.note(device + (is_drained ? " is drained and gets no new jobs" : " is resumed"));
  publish();
  save(std::move(done));
}

void LiveCards::resume_all(Done done) {
  schedule_.reset();
  probe_if_due();
  if (file_.drained.empty()) return done(success());
  deps_.local.note("all drained GPUs are resumed");
  file_.drained.clear();
  publish();
  save(std::move(done));
}

void LiveCards::save(Done done) {
  writes_.ask([directory = deps_.local.state_folder,
               file = file_] { return write_card_file(directory, file); },
              std::move(done));
}

}  // namespace gpl::peer
