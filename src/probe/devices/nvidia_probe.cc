#include "probe/devices/nvidia_probe.h"

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "probe/devices/nvidia_query.h"
#include "probe/devices/nvidia_sample.h"
#include "probe/devices/nvidia_topology.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

constexpr const char* nvidia_program = "nvidia-smi";
constexpr std::size_t longest_message = 1000;
constexpr int most_numbers = 64;

bool exited(const ProbeAnswer& answer) { return answer.ending == ProbeAnswer::Ending::exited; }

std::string joined_lines(const std::vector<std::string>& lines) {
  return joined(lines, "; ").substr(0, longest_message);
}

std::vector<std::string> to_strings(const std::vector<std::string_view>& lines) {
  return {lines.begin(), lines.end()};
}

std::string how_it_ended(const ProbeAnswer& answer) {
  switch (answer.ending) {
    case ProbeAnswer::Ending::exited:
      return answer.number == 0 ? "printed no recognizable output"
                                : "failed without an error message";
    case ProbeAnswer::Ending::signalled:
      return "killed by signal " + std::to_string(answer.number);
    case ProbeAnswer::Ending::timed_out:
      return "timed out";
    case ProbeAnswer::Ending::too_much_output:
      return "printed more than 4 MiB and was stopped";
    case ProbeAnswer::Ending::not_started:
      return "cannot be run: " + posix::errno_text(answer.number);
  }
  return "";
}

// What a run that gave no card said, for a person.
std::string message_of(const ProbeAnswer& answer) {
  if (!exited(answer)) return how_it_ended(answer);
  const std::vector<std::string_view> out = lines_with_text(answer.out);
  const std::string text =
      joined_lines(to_strings(out.empty() ? lines_with_text(answer.err) : out));
  return text.empty() ? how_it_ended(answer) : text;
}

using Words = std::vector<std::string>;

Words about_card(Words words, const Accelerator& card) {
  words.emplace_back("-i");
  words.push_back(card.uuid.empty() ? std::to_string(card.index) : card.uuid);
  return words;
}

// A virtual GPU of a hypervisor, "GRID A100D-1-20C": MIG shows through, but it is whole.
bool is_virtual(const Accelerator& card) {
  const std::size_t dash = card.name.rfind('-');
  if (dash == std::string::npos || card.name.size() < dash + 3) return false;
  const std::string profile = card.name.substr(dash + 1);
  const bool numbered = std::all_of(profile.begin(), profile.end() - 1, is_digit);
  return numbered && std::string_view("ABCQ").find(profile.back()) != std::string_view::npos;
}

/// Used once.
class NvidiaQuestions {
 public:
  NvidiaQuestions(const NvidiaRuns& run, const NvidiaPlan& plan) : run_(run), plan_(plan) {
    constexpr int first_with_fabric = 525;
    constexpr int first_with_recovery_action = 565;
    if (!plan.driver_branch || *plan.driver_branch >= first_with_recovery_action) return;
    std::erase(fields_, recovery_action_field);
    std::erase(fields_, c2c_field);
    if (*plan.driver_branch < first_with_fabric) std::erase(fields_, fabric_field);
  }

  DeviceFindings ask() {
    ask_for_all();
    if (cards_.empty() && may_help_to_ask_alone_) ask_for_each();
    if (std::any_of(cards_.begin(), cards_.end(), is_cut)) ask_for_slices();
    if (plan_.topology != NvidiaPlan::Topology::never && cards_.size() > 1) add_links();
    count_processes();
    return findings();
  }

 private:
  static bool is_cut(const Accelerator& card) { return card.mig_mode == true && card.usable; }

  static Words topology_words() { return {"topo", "-m"}; }

  void count_processes() {
    const auto counts = [](const Accelerator& card) { return *card.counts_processes; };
    if (gave_up_ || std::none_of(cards_.begin(), cards_.end(), counts)) return;
    const ProbeAnswer answer = run_({nvidia_process_query()}).front();
    if (!exited(answer) || answer.number != 0) return;
    NvidiaProcesses processes = parse_nvidia_processes(answer.out);
    for (Accelerator& card : cards_) {
      if (!counts(card)) continue;
      std::uint64_t bytes = 0;
      for (const GpuProcess& process : processes[card.uuid]) bytes += process.memory_bytes;
      card.memory_used_bytes = bytes;
    }
  }

  void add_links() {
    if (!topology_ && !gave_up_) topology_ = run_({topology_words()}).front();
    if (!topology_ || !exited(*topology_)) return;
    NvidiaLinks links = parse_nvidia_topology(topology_->out);
    for (Accelerator& card : cards_) card.links = std::move(links[card.index]);
  }

  std::vector<ProbeAnswer> answers_to(std::vector<Words> runs) {
    const bool adds_topology = plan_.topology == NvidiaPlan::Topology::at_once && !topology_;
    if (adds_topology) runs.push_back(topology_words());
    std::vector<ProbeAnswer> answers = run_(runs);
    if (adds_topology) {
      topology_ = std::move(answers.back());
      answers.pop_back();
    }
    for (const ProbeAnswer& answer : answers) {
      gave_up_ = gave_up_ || answer.ending == ProbeAnswer::Ending::timed_out ||
                 answer.ending == ProbeAnswer::Ending::not_started;
    }
    return answers;
  }

  Words query_words() const {
    return {"--query-gpu=" + joined(fields_, ","), "--format=csv,noheader,nounits"};
  }

  /// Of each of `cards`, or of all at once without any; again while a field turns out to be
  /// unknown.
  std::vector<ProbeAnswer> query(const std::vector<Accelerator>& cards = {}) {
    for (;;) {
      std::vector<Words> runs;
      runs.reserve(cards.size() + 1);
      for (const Accelerator& card : cards) runs.push_back(about_card(query_words(), card));
      if (cards.empty()) runs.push_back(query_words());
      std::vector<ProbeAnswer> answers = answers_to(runs);
      const bool again = std::any_of(answers.begin(), answers.end(), [&](const ProbeAnswer& said) {
        return drop_unknown_nvidia_field(said.out + said.err, fields_);
      });
      if (!again || gave_up_) return answers;
    }
  }

  void note_problem(const ProbeAnswer& answer, const std::vector<std::string>& notes) {
    std::vector<std::string> lines = notes;
    for (const std::string_view line : lines_with_text(answer.err)) lines.emplace_back(line);
    if (!exited(answer)) lines.insert(lines.begin(), how_it_ended(answer));
    if (lines.empty() && answer.number == 0) return;
    if (lines.empty()) lines.push_back(how_it_ended(answer));
    ProbeProblem problem{nvidia_program,
                         exited(answer) ? std::optional<int>(answer.number) : std::nullopt,
                         joined_lines(lines)};
    if (std::find(problems_.begin(), problems_.end(), problem) == problems_.end()) {
      problems_.push_back(std::move(problem));
    }
  }

  void ask_for_all() {
    const ProbeAnswer answer = query().front();
    NvidiaCards told = parse_nvidia_query(answer.out, fields_);
    note_problem(answer, told.notes);
    cards_ = std::move(told.cards);
    for (std::size_t i = 0; i < cards_.size(); ++i) {
      if (cards_[i].index < 0) cards_[i].index = static_cast<int>(i);
    }
    if (!cards_.empty()) return;
    const std::string failure = message_of(answer);
    if (exited(answer) && lines_with_text(answer.out + answer.err).empty()) {
      note_problem(answer, {failure});
    }
    one_card_failed_all_ = names_a_bad_card(failure);
    may_help_to_ask_alone_ =
        exited(answer) && (answer.number == 0 || !is_driver_wide_status(answer.number) ||
                           names_a_bad_card(answer.out));
  }

  /// Whether the list is whole.
  bool list() {
    const ProbeAnswer answer = answers_to({{"-L"}}).front();
    list_ = parse_nvidia_list(answer.out);
    const bool by_bad_cards = list_->notes.empty() && !list_->cards.empty() && exited(answer);
    if (!by_bad_cards) note_problem(answer, list_->notes);
    return exited(answer) && answer.number == 0 && !list_->cards.empty();
  }

  void ask_for_each() {
    // It may have stopped at the bad card; then only the numbers lead to those behind it.
    if (!list() && one_card_failed_all_) return ask_by_number();
    std::vector<Accelerator> asked;
    for (const Accelerator& card : list_->cards) {
      (card.problems.empty() ? asked : cards_).push_back(card);
    }
    if (asked.empty() && cards_.empty() && one_card_failed_all_) return ask_by_number();
    if (asked.empty() || gave_up_) return;
    const std::vector<ProbeAnswer> answers = query(asked);
    for (std::size_t i = 0; i < answers.size(); ++i) {
      NvidiaCards told = parse_nvidia_query(answers[i].out, fields_);
      if (told.cards.empty()) {
        cards_.push_back(bad_nvidia_card(asked[i].index, message_of(answers[i])));
        cards_.back().name = asked[i].name;
        cards_.back().uuid = asked[i].uuid;
        if (!exited(answers[i])) note_problem(answers[i], {});
        continue;
      }
      note_problem(answers[i], told.notes);
      if (told.cards.front().index < 0) told.cards.front().index = asked[i].index;
      cards_.push_back(std::move(told.cards.front()));
    }
  }

  void ask_by_number() {
    Accelerator card;
    for (; card.index < most_numbers && !gave_up_; ++card.index) {
      const ProbeAnswer answer = query({card}).front();
      NvidiaCards told = parse_nvidia_query(answer.out, fields_);
      if (!told.cards.empty()) {
        if (told.cards.front().index < 0) told.cards.front().index = card.index;
        cards_.push_back(std::move(told.cards.front()));
      } else if (names_a_bad_card(answer.out)) {
        cards_.push_back(bad_nvidia_card(card.index, message_of(answer)));
      } else {
        return;
      }
    }
  }

  void ask_for_slices() {
    if (!list_ && gave_up_) return;
    if (!list_) (void)list();
    std::vector<std::size_t> cut;  // places in cards_
    for (const Accelerator& listed : list_->cards) {
      const auto same = std::find_if(cards_.begin(), cards_.end(), [&](const Accelerator& card) {
        return card.uuid.empty() || listed.uuid.empty() ? card.index == listed.index
                                                        : card.uuid == listed.uuid;
      });
      if (same == cards_.end() && !listed.problems.empty()) {
        cards_.push_back(listed);
      } else if (same != cards_.end() && same->mig_mode == true) {
        same->partitions = listed.partitions;
        if (!listed.partitions.empty())
          cut.push_back(static_cast<std::size_t>(same - cards_.begin()));
      }
    }
    if (cut.empty() || gave_up_) return;
    std::vector<Words> runs;
    runs.reserve(cut.size());
    for (const std::size_t place : cut) runs.push_back(about_card({"-q", "-x"}, cards_[place]));
    const std::vector<ProbeAnswer> answers = answers_to(runs);
    for (std::size_t i = 0; i < answers.size(); ++i) take_slices(answers[i], cards_[cut[i]]);
  }

  void take_slices(const ProbeAnswer& answer, Accelerator& card) {
    const std::vector<Accelerator> told = parse_nvidia_xml(answer.out);
    if (!exited(answer) || answer.number != 0) {
      note_problem(answer, told.empty() ? to_strings(lines_with_text(answer.out))
                                        : std::vector<std::string>());
    }
    for (const Accelerator& same : told) {
      // Joined by order, so only where both tell of as many slices.
      if (told.size() > 1 && same.uuid != card.uuid) continue;
      if (same.partitions.size() != card.partitions.size()) continue;
      for (std::size_t k = 0; k < same.partitions.size(); ++k) {
        Partition& slice = card.partitions[k];
        slice.memory_bytes = same.partitions[k].memory_bytes;
        if (same.partitions[k].gpu_instance) slice.gpu_instance = same.partitions[k].gpu_instance;
      }
    }
  }

  DeviceFindings findings() {
    std::string driver;  // of one machine: every card has the same
    for (const Accelerator& card : cards_) driver = std::max(driver, card.driver);
    for (Accelerator& card : cards_) {
      card.id = "cuda:" + std::to_string(card.index);
      if (card.driver.empty()) card.driver = driver;
      if (!is_cut(card) || !card.partitions.empty() || is_virtual(card)) continue;
      card.usable = false;
      const bool listed = list_ && !list_->cards.empty();
      card.problems.push_back(
          listed ? "MIG mode is on, but no slice exists. Create one with 'nvidia-smi mig -cgi'"
                 : "MIG mode is on, but the slices are unknown because 'nvidia-smi -L' failed");
    }
    std::stable_sort(cards_.begin(), cards_.end(),
                     [](const Accelerator& a, const Accelerator& b) { return a.index < b.index; });
    return {std::move(cards_), std::move(problems_)};
  }

  const NvidiaRuns& run_;
  NvidiaPlan plan_;
  std::optional<ProbeAnswer> topology_;
  std::vector<std::string> fields_ = nvidia_query_fields();
  std::vector<Accelerator> cards_;
  std::vector<ProbeProblem> problems_;
  std::optional<NvidiaCards> list_;
  bool one_card_failed_all_ = false;
  bool may_help_to_ask_alone_ = false;
  bool gave_up_ = false;  // the tool hangs, or cannot be run
};

}  // namespace

DeviceFindings ask_nvidia(const NvidiaRuns& run, const NvidiaPlan& plan) {
  return NvidiaQuestions(run, plan).ask();
}

}  // namespace gpl::probe
