#include "probe/devices/nvidia_query.h"

#include <algorithm>
#include <array>
#include <optional>
#include <pugixml.hpp>

#include "gpl/core/text.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

Accelerator nvidia_card(int index) {
  Accelerator card;
  card.kind = AcceleratorKind::cuda;
  card.vendor = "nvidia";
  card.index = index;
  return card;
}

bool is_warning(std::string_view line) { return to_lower(line).starts_with("warning"); }

// What stands in "(UUID: ...)" at the end of a line, which is cut off.
std::string take_uuid(std::string_view& line) {
  constexpr std::string_view before = "(UUID: ";
  const std::size_t begin = line.rfind(before);
  if (begin == std::string_view::npos || !line.ends_with(')')) return "";
  std::string uuid(line.substr(begin + before.size(), line.size() - begin - before.size() - 1));
  line = trimmed(line.substr(0, begin));
  return uuid;
}

std::optional<int> parse_instance(std::string_view text) {
  const std::optional<int> number = number_in<int>(text);
  return number && *number >= 0 ? number : std::nullopt;
}

std::optional<int> parse_index(std::string_view text) {
  constexpr int more_than_any_machine_has = 100'000;
  const std::optional<int> number = parse_instance(text);
  return number && *number <= more_than_any_machine_has ? number : std::nullopt;
}

// "GPU 0: NVIDIA H200 (UUID: GPU-...)"
std::optional<Accelerator> parse_card(std::string_view line) {
  const std::size_t colon = line.find(": ");
  if (!line.starts_with("GPU ") || colon == std::string_view::npos) return std::nullopt;
  const std::optional<int> index = parse_index(line.substr(4, colon - 4));
  if (!index) return std::nullopt;
  line.remove_prefix(colon + 2);
  Accelerator card = nvidia_card(*index);
  card.uuid = take_uuid(line);
  card.name = std::string(line);
  return card;
}

// The UUIDs of R450 and R460 say where a slice is: MIG-GPU-UUID/GPU-INSTANCE/COMPUTE-INSTANCE.
std::optional<int> gpu_instance_in(std::string_view uuid) {
  const std::size_t slash = uuid.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const std::size_t end = uuid.find('/', slash + 1);
  if (end == std::string_view::npos) return std::nullopt;
  return parse_instance(uuid.substr(slash + 1, end - slash - 1));
}

// "MIG 1c.3g.71gb  Device  0: (UUID: MIG-...)"
std::optional<Partition> parse_slice(std::string_view line) {
  if (!line.starts_with("MIG ")) return std::nullopt;
  line.remove_prefix(4);
  Partition slice;
  slice.uuid = take_uuid(line);
  if (!slice.uuid.starts_with("MIG-")) return std::nullopt;
  line = trimmed(line);
  slice.profile = std::string(line.substr(0, line.find(' ')));
  slice.gpu_instance = gpu_instance_in(slice.uuid);
  return slice;
}

// Messages since the last card, until it is known how many cards are missing there.
class PendingMessages {
 public:
  void add(std::string_view line) { lines_.emplace_back(line); }

  // The next card that is listed has `next_index`; nothing: the list has ended.
  void settle(std::optional<int> next_index, NvidiaCards& list) {
    int index = list.cards.empty() ? 0 : list.cards.back().index + 1;
    for (std::string& line : lines_) {
      const bool place_is_free = next_index && index < *next_index;
      const bool stands_for_card =
          !is_warning(line) && (place_is_free || (!next_index && names_a_bad_card(line)));
      if (!stands_for_card) {
        list.notes.push_back(std::move(line));
        continue;
      }
      list.cards.push_back(bad_nvidia_card(index++, line));
    }
    lines_.clear();
  }

 private:
  std::vector<std::string> lines_;
};

Accelerator card_of(const pugi::xml_node& gpu) {
  Accelerator card = nvidia_card(-1);
  card.pci = normalised_pci_address(gpu.attribute("id").value());
  card.uuid = gpu.child_value("uuid");
  for (const pugi::xml_node& device : gpu.child("mig_devices").children("mig_device")) {
    card.partitions.push_back(
        {"", "", parse_mebibytes(device.child("fb_memory_usage").child_value("total")),
         parse_instance(device.child_value("gpu_instance_id"))});
  }
  return card;
}

bool is_hex(char c) { return is_digit(c) || (to_lower(c) >= 'a' && to_lower(c) <= 'f'); }

std::size_t hex_digits(std::string_view text, std::size_t at) {
  std::size_t end = at;
  while (end < text.size() && is_hex(text[end])) ++end;
  return end - at;
}

// How long the PCI address DOMAIN:BUS:DEVICE.FUNCTION at `at` is; 0: none begins there.
std::size_t pci_length(std::string_view text, std::size_t at) {
  const std::size_t domain = hex_digits(text, at);
  if (domain < 4 || domain > 8) return 0;
  constexpr std::string_view rest = ":hh:hh.h";
  for (std::size_t i = 0; i < rest.size(); ++i) {
    const std::size_t place = at + domain + i;
    if (place >= text.size()) return 0;
    if (rest[i] == 'h' ? !is_hex(text[place]) : text[place] != rest[i]) return 0;
  }
  return domain + rest.size();
}

// A cell without its brackets: "[N/A]" and "N/A" say the same.
std::string_view bare(std::string_view cell) {
  if (cell.size() >= 2 && cell.front() == '[' && cell.back() == ']') {
    cell = trimmed(cell.substr(1, cell.size() - 2));
  }
  return cell;
}

bool is_bracketed(std::string_view cell) { return bare(cell).size() != cell.size(); }

// The driver has no such value for this card, which is no fault.
bool is_not_available(std::string_view cell) {
  const std::string word = to_lower(bare(cell));
  return word == "n/a" || word == "not supported";
}

bool is_unknown_error(std::string_view cell) {
  const std::string word = to_lower(bare(cell));
  return word == "unknown error" || word == "err!";
}

bool is_absent(std::string_view cell) {
  return cell.empty() || is_bracketed(cell) || is_not_available(cell) || is_unknown_error(cell);
}

std::string value_of(std::string_view cell) {
  return is_absent(cell) ? std::string() : std::string(cell);
}

// The cells of a line, the last one with whatever commas are left. Empty: too few.
std::vector<std::string_view> split_cells(std::string_view line, std::size_t count) {
  std::vector<std::string_view> cells;
  while (cells.size() + 1 < count) {
    const std::size_t comma = line.find(',');
    if (comma == std::string_view::npos) return {};
    cells.push_back(trimmed(line.substr(0, comma)));
    line.remove_prefix(comma + 1);
  }
  cells.push_back(trimmed(line));
  return cells;
}

bool identifies(std::string_view field, std::string_view cell) {
  if (field == "index") return parse_index(cell).has_value();
  if (field == "uuid") return cell.starts_with("GPU-");
  if (field == "pci.bus_id") return !normalised_pci_address(cell).empty();
  return false;
}

bool is_row(const std::vector<std::string>& fields, const std::vector<std::string_view>& cells) {
  if (cells.size() != fields.size() || cells.size() < 2) return false;
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (identifies(fields[i], cells[i])) return true;
  }
  // A lost card may have nothing but "[GPU is lost]" in every place.
  return std::all_of(cells.begin(), cells.end() - 1, is_bracketed);
}

bool is_header(const std::vector<std::string>& fields, const std::vector<std::string_view>& cells) {
  return !cells.empty() && cells.front() == fields.front();
}

void take_cell(std::string_view field, std::string_view cell, Accelerator& card) {
  if (field == "index") {
    card.index = parse_index(cell).value_or(-1);
  } else if (field == "uuid") {
    card.uuid = value_of(cell);
  } else if (field == "pci.bus_id") {
    card.pci = normalised_pci_address(cell);
  } else if (field == "driver_version") {
    // Driver 610 appends a deprecation notice.
    card.driver = value_of(cell.substr(0, cell.find(" [")));
  } else if (field == "compute_mode") {
    card.exclusive = cell.starts_with("Exclusive");
  } else if (field == "memory.total") {
    card.memory_bytes = parse_mebibytes(cell);
    card.unified_memory = is_not_available(cell);
  } else if (field == "memory.used") {
    card.memory_used_bytes = parse_mebibytes(cell);
    if (cell == "0" || cell == "0 MiB") card.memory_used_bytes = 0;
  } else if (field == "compute_cap") {
    if (Result<ComputeCapability> parsed = parse_compute_capability(cell); parsed.ok()) {
      card.compute_capability = parsed.value();
    }
  } else if (field == "mig.mode.current") {
    const std::string word = to_lower(cell);
    if (word == "enabled" || word == "disabled") card.mig_mode = word == "enabled";
  } else if (field == "display_active") {
    card.has_display = cell == "Enabled";
  } else if (field == c2c_field) {
    card.counts_processes = cell == "Enabled";
  } else if (field == "name") {
    card.name = value_of(cell);
  }
}

// "GPU requires reset", "GPU is lost": the driver puts it where a value would be.
std::string fault_in(std::string_view cell) {
  if (!is_bracketed(cell)) return "";
  const std::string word = to_lower(cell);
  const bool fault =
      word.find("requires reset") != std::string::npos || word.find("is lost") != std::string::npos;
  return fault ? std::string(bare(cell)) : "";
}

// NVML's actions are None, Reset, Reboot, Drain P2P, Drain and Reset, and Recover IMEX Domain. The
// last one concerns only NVLink between machines.
std::string fault_of_recovery_action(std::string_view cell) {
  if (is_absent(cell)) return "";
  const std::string action = to_lower(cell);
  const auto has = [&](const char* word) { return action.find(word) != std::string::npos; };
  const char* need = has("reboot")  ? "the machine needs a reboot"
                     : has("reset") ? "the GPU needs a reset"
                     : has("drain") ? "the GPU's processes must be stopped"
                                    : nullptr;
  constexpr std::size_t max_action_bytes = 40;
  if (need == nullptr) return "";
  return need + (" (recovery action: " + std::string(cell.substr(0, max_action_bytes)) + ")");
}

// A sensor alone may fail on a card that works; the state or the memory, or several, do not.
constexpr int fatal_error_weight = 2;
int weight_of_error(std::string_view field, std::string_view cell) {
  if (!is_unknown_error(cell)) return 0;
  if (field == "pstate" || field == "memory.total") return fatal_error_weight;
  return field == "temperature.gpu" || field == "utilization.gpu" ? 1 : 0;
}

void judge(const std::vector<std::string>& fields, const std::vector<std::string_view>& cells,
           Accelerator& card) {
  const std::string fault = nvidia_fault_in(fields, cells);
  card.usable = fault.empty();
  if (!fault.empty()) card.problems.push_back(fault);
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (fields[i] == "compute_mode" && cells[i] == "Prohibited") {
      card.usable = false;
      card.problems.emplace_back(
          "its compute mode is Prohibited. To allow jobs, run 'nvidia-smi -c DEFAULT' as root");
    } else if (fields[i] == fabric_field && card.usable && card.mig_mode != true &&
               (cells[i] == "In Progress" || cells[i] == "Not Started")) {
      // CUDA would fail with error 802. MIG slices do not use NVLink.
      card.usable = false;
      card.outage = DeviceOutage::unknown;
      card.problems = {
          "its NVLink fabric is not ready. Check that nvidia-fabricmanager is running"};
    } else if (weight_of_error(fields[i], cells[i]) > 0) {
      if (std::string error = fields[i] + ": Unknown Error"; error != fault)
        card.problems.push_back(std::move(error));
    }
  }
  card.unified_memory = card.unified_memory && card.usable && card.mig_mode != true;
  // The GH200 also runs with drivers that are not queried for `c2c_field`.
  if (card.unified_memory || card.name.find("GH200") != std::string::npos)
    card.counts_processes = true;
}

}  // namespace

bool is_card_verdict(std::string_view line) {
  const std::string words = to_lower(line);
  constexpr std::array<std::string_view, 4> faults = {"device handle", "gpu is lost",
                                                      "requires reset", "off the bus"};
  return !words.starts_with("failed to initialize") &&
         std::ranges::any_of(faults, [&](std::string_view known) {
           return words.find(known) != std::string::npos;
         });
}

bool names_a_bad_card(std::string_view message) {
  return is_card_verdict(message) || (!to_lower(message).starts_with("failed to initialize") &&
                                      !pci_address_in(message).empty());
}

bool is_driver_wide_status(int exit_status) {
  constexpr int no_permission = 4;
  constexpr int not_found = 6;
  constexpr int driver_not_loaded = 9;
  constexpr int library_not_found = 12;
  constexpr int function_not_found = 13;
  constexpr int library_mismatch = 18;
  return exit_status == no_permission || exit_status == not_found ||
         exit_status == driver_not_loaded || exit_status == library_not_found ||
         exit_status == function_not_found || exit_status == library_mismatch;
}

std::string nvidia_fault_in(const std::vector<std::string>& fields,
                            const std::vector<std::string_view>& cells) {
  int weight = 0;
  std::string first_error;
  for (std::size_t i = 0; i < std::min(fields.size(), cells.size()); ++i) {
    std::string fault = fault_in(cells[i]);
    if (fault.empty() && fields[i] == recovery_action_field)
      fault = fault_of_recovery_action(cells[i]);
    if (!fault.empty()) return fault;
    weight += weight_of_error(fields[i], cells[i]);
    if (weight > 0 && first_error.empty()) first_error = fields[i] + ": Unknown Error";
  }
  return weight >= fatal_error_weight ? first_error : "";
}

Accelerator bad_nvidia_card(int index, const std::string& message) {
  Accelerator card = nvidia_card(index);
  card.pci = pci_address_in(message);
  card.problems.push_back(message);
  return card;
}

NvidiaCards parse_nvidia_list(std::string_view text) {
  NvidiaCards list;
  PendingMessages messages;
  for (const std::string_view line : lines_with_text(text)) {
    if (std::optional<Accelerator> card = parse_card(line)) {
      messages.settle(card->index, list);
      list.cards.push_back(std::move(*card));
    } else if (std::optional<Partition> slice = parse_slice(line); slice && !list.cards.empty()) {
      list.cards.back().partitions.push_back(std::move(*slice));
    } else {
      messages.add(line);
    }
  }
  messages.settle(std::nullopt, list);
  return list;
}

std::vector<Accelerator> parse_nvidia_xml(std::string_view text) {
  pugi::xml_document document;
  // Of a text that breaks off, the document has what came before. The encoding is not guessed, so
  // that offsets are those of the text.
  const pugi::xml_parse_result result = document.load_buffer(
      text.data(), text.size(), pugi::parse_default | pugi::parse_trim_pcdata, pugi::encoding_utf8);
  const std::string_view taken =
      result ? text : text.substr(0, static_cast<std::size_t>(result.offset) + 1);
  std::vector<Accelerator> cards;
  for (const pugi::xml_node& gpu : document.child("nvidia_smi_log").children("gpu")) {
    const bool closed = result || gpu.next_sibling() ||
                        taken.find("</gpu>", static_cast<std::size_t>(gpu.offset_debug())) !=
                            std::string_view::npos;
    if (closed) cards.push_back(card_of(gpu));
  }
  return cards;
}

std::vector<std::string> nvidia_query_fields() {
  return {"index",
          "uuid",
          "pci.bus_id",
          "driver_version",
          "memory.total",
          "memory.used",
          "compute_cap",
          "mig.mode.current",
          "pstate",
          "temperature.gpu",
          "utilization.gpu",
          "compute_mode",
          std::string(recovery_action_field),
          "display_active",
          std::string(fabric_field),
          std::string(c2c_field),
          "name"};
}

NvidiaCards parse_nvidia_query(std::string_view text, const std::vector<std::string>& fields) {
  NvidiaCards query;
  for (const std::string_view line : lines_with_text(text)) {
    const std::vector<std::string_view> cells = split_cells(line, fields.size());
    if (is_header(fields, cells)) continue;
    if (!is_row(fields, cells)) {
      query.notes.emplace_back(line);
      continue;
    }
    Accelerator card = nvidia_card(-1);
    for (std::size_t i = 0; i < cells.size(); ++i) take_cell(fields[i], cells[i], card);
    judge(fields, cells, card);
    query.cards.push_back(std::move(card));
  }
  return query;
}

std::optional<std::string> unknown_nvidia_field(std::string_view text) {
  constexpr std::string_view before = "Field \"";
  constexpr std::string_view after = "\" is not a valid field to query";
  const std::size_t begin = text.find(before);
  if (begin == std::string_view::npos) return std::nullopt;
  text.remove_prefix(begin + before.size());
  const std::size_t end = text.find(after);
  if (end == std::string_view::npos || end == 0 || end > 100) return std::nullopt;
  return std::string(text.substr(0, end));
}

bool drop_unknown_nvidia_field(std::string_view message, std::vector<std::string>& fields) {
  constexpr std::size_t min_fields = 2;
  const std::optional<std::string> field = unknown_nvidia_field(message);
  if (!field || fields.size() <= min_fields || std::erase(fields, *field) == 0) return false;
  std::erase(fields, c2c_field);
  if (is_video_field(*field)) {
    std::erase_if(fields, is_video_field);
  } else if (*field != recovery_action_field && *field != fabric_field && *field != c2c_field) {
    std::erase(fields, recovery_action_field);
    std::erase(fields, fabric_field);
  }
  return true;
}

std::string normalised_pci_address(std::string_view text) {
  if (pci_length(text, 0) != text.size()) return "";
  constexpr std::size_t after_domain = std::string_view(":00:00.0").size();
  while (text.size() > 4 + after_domain && text.front() == '0') text.remove_prefix(1);
  return to_lower(text);
}

std::string pci_address_in(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); at += std::max<std::size_t>(1, hex_digits(text, at))) {
    if (const std::size_t length = pci_length(text, at); length > 0) {
      return normalised_pci_address(text.substr(at, length));
    }
  }
  return "";
}

std::optional<std::uint64_t> parse_mebibytes(std::string_view text) {
  constexpr std::string_view unit = "MiB";
  if (text.ends_with(unit)) text = trimmed(text.substr(0, text.size() - unit.size()));
  constexpr std::uint64_t largest = std::uint64_t{1} << 40;
  const std::optional<std::uint64_t> number = number_in<std::uint64_t>(text);
  if (!number || *number == 0 || *number > largest) return std::nullopt;
  return *number << 20;
}

}  // namespace gpl::probe
