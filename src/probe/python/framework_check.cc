#include "gpl/probe/framework_check.h"

#include <fcntl.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "gpl/core/text.h"
#include "gpl/core/version.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/record.h"
#include "probe/devices/probe_process.h"

namespace gpl::probe {
namespace {

using Json = nlohmann::json;

constexpr std::string_view answer_mark = "gpl-framework-probe ";

std::string printable_field(const Json& json, const char* key) {
  const auto found = json.find(key);
  if (found == json.end() || !found->is_string()) return "";
  std::string text = found->get<std::string>();
  for (char& c : text) {
    if (c < ' ' || c > '~') c = c == '\n' ? ' ' : '?';
  }
  return text;
}

std::optional<SeenDevice> seen_device(const Json& json) {
  if (!json.is_object()) return std::nullopt;
  const std::optional<AcceleratorKind> kind = accelerator_kind(printable_field(json, "kind"));
  if (!kind) return std::nullopt;
  SeenDevice device{*kind, printable_field(json, "name"), std::nullopt};
  device.uuid = printable_field(json, "uuid");
  device.pci = printable_field(json, "pci");
  const auto memory = json.find("memory_bytes");
  if (memory != json.end() && memory->is_number_unsigned()) {
    device.memory_bytes = memory->get<std::uint64_t>();
  }
  return device;
}

bool same_version(const std::string& a, const std::string& b) {
  const Result<Version> left = Version::parse(a);
  const Result<Version> right = Version::parse(b);
  if (!left.ok() || !right.ok()) return a == b;
  return left.value().compare_public(right.value()) == 0;
}

std::string counted(std::size_t count, std::string_view kind) {
  return std::to_string(count) + " " + std::string(kind) + (count == 1 ? " device" : " devices");
}

constexpr std::size_t max_check_bytes = 1U << 20;

// A job inherits these of its caller; a library path is what makes a driver's libraries found.
bool is_passed_on(const std::string& entry) {
  for (const char* name : {"PATH=", "HOME=", "LANG=", "LD_LIBRARY_PATH="}) {
    if (entry.starts_with(name)) return true;
  }
  return false;
}

// The shell only sets the limit and becomes the program.
posix::Command limited(std::vector<std::string> words, const std::vector<std::string>& inherited) {
  posix::Command command;
  const std::string kib = std::to_string(framework_probe_memory_bytes / 1024);
  // macOS counts reserved address space, and rejects any useful limit.
  if (!posix::is_macos())
    command.argv = {"/bin/sh", "-c", "ulimit -d " + kib + " && exec \"$@\"", "sh"};
  command.argv.insert(command.argv.end(), words.begin(), words.end());
  for (const std::string& entry : inherited) {
    if (is_passed_on(entry)) command.environment.push_back(entry);
  }
  command.working_folder = "/";
  return command;
}

std::string last_line(const std::string& text) {
  const std::size_t end = text.find_last_not_of('\n');
  if (end == std::string::npos) return "";
  const std::size_t begin = text.rfind('\n', end);
  return text.substr(begin == std::string::npos ? 0 : begin + 1, end - begin);
}

std::string describe(const ProbeAnswer& answer) {
  switch (answer.ending) {
    case ProbeAnswer::Ending::timed_out:
      return "timed out after " + format_short(milliseconds(framework_probe_deadline_ms));
    case ProbeAnswer::Ending::signalled:
      return "killed by signal " + std::to_string(answer.number);
    case ProbeAnswer::Ending::too_much_output:
      return "printed more than 4 MiB and was stopped";
    case ProbeAnswer::Ending::not_started:
      return "its Python interpreter could not be started";
    case ProbeAnswer::Ending::exited:
      break;
  }
  return "exit " + std::to_string(answer.number) + ": " + last_line(answer.err);
}

FrameworkProbeAnswer to_answer(const ProbeAnswer& ran) {
  Result<FrameworkProbeAnswer> answer = parse_framework_probe(ran.out);
  if (answer.ok()) return std::move(answer).value();
  FrameworkProbeAnswer failed;
  failed.error = describe(ran);
  return failed;
}

// One file an environment and framework; the root's slashes cannot be in its name.
std::string check_file(const std::string& root, const std::string& framework) {
  std::string name;
  for (const char c : root) name += c == '/' ? '%' : c;
  return name.substr(name.size() > 200 ? name.size() - 200 : 0) + "," + framework;
}

posix::Record to_record(const FrameworkCheck& check) {
  posix::Record record;
  record.add("root", check.environment_root);
  record.add("framework", check.framework);
  record.add("at_ms", check.at.since_epoch_ms);
  record.add("version", check.answer.version);
  record.add("error", check.answer.error);
  for (const SeenDevice& device : check.answer.devices) {
    record.add("kind", name_of(device.kind));
    record.add("name", device.name);
    record.add("memory_bytes", device.memory_bytes ? std::to_string(*device.memory_bytes) : "");
  }
  return record;
}

FrameworkCheck from_record(const posix::Record& record) {
  FrameworkCheck check;
  check.environment_root = record.get("root");
  check.framework = record.get("framework");
  check.at = Instant{record.number("at_ms")};
  check.answer.version = record.get("version");
  check.answer.error = record.get("error");
  const std::vector<std::string> kinds = record.all("kind");
  const std::vector<std::string> names = record.all("name");
  const std::vector<std::string> sizes = record.all("memory_bytes");
  for (std::size_t i = 0; i < kinds.size() && i < names.size() && i < sizes.size(); ++i) {
    const std::optional<AcceleratorKind> kind = accelerator_kind(kinds[i]);
    if (!kind) continue;
    check.answer.devices.push_back({*kind, names[i], number_in<std::uint64_t>(sizes[i])});
  }
  return check;
}

}  // namespace

std::vector<std::string> framework_probe_command(const std::string& python,
                                                 const FrameworkProbe& probe) {
  return {python, "-E", "-B", "-c", framework_probe_program(probe)};
}

Result<FrameworkProbeAnswer> parse_framework_probe(std::string_view output) {
  const Error none{Code::invalid, "the framework probe printed no result"};
  const std::string mark = "\n" + std::string(answer_mark);
  const std::size_t at = output.rfind(mark);
  if (at == std::string_view::npos) return none;
  std::string_view line = output.substr(at + mark.size());
  line = line.substr(0, line.find('\n'));
  const Json json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return none;
  FrameworkProbeAnswer answer;
  answer.version = printable_field(json, "version");
  answer.error = printable_field(json, "error");
  answer.has_computed = json.value("computed", Json()) == true;
  const auto devices = json.find("devices");
  if (devices != json.end() && devices->is_array()) {
    for (const Json& entry : *devices) {
      if (std::optional<SeenDevice> device = seen_device(entry)) answer.devices.push_back(*device);
    }
  }
  return answer;
}

std::vector<std::string> probe_disagreements(std::string_view framework,
                                             const FrameworkBuild& build,
                                             const std::vector<Accelerator>& devices,
                                             const FrameworkProbeAnswer& answer) {
  const std::string name(framework);
  if (!answer.error.empty()) return {name + " could not be queried: " + answer.error};
  std::vector<std::string> found;
  if (!same_version(build.version, answer.version)) {
    found.push_back(name + " reports version " + answer.version + ", but its metadata has " +
                    build.version);
  }
  for (const AcceleratorKind kind :
       {AcceleratorKind::cuda, AcceleratorKind::rocm, AcceleratorKind::mps, AcceleratorKind::xpu}) {
    const bool drives =
        std::find(build.backends.begin(), build.backends.end(), kind) != build.backends.end();
    const auto seen =
        static_cast<std::size_t>(std::ranges::count(answer.devices, kind, &SeenDevice::kind));
    const auto usable = static_cast<std::size_t>(std::ranges::count_if(
        devices, [&](const Accelerator& device) { return device.kind == kind && device.usable; }));
    if (seen > 0 && !drives) {
      found.push_back(name + " sees " + counted(seen, name_of(kind)) +
                      ", but its installed files show no support for that kind");
    } else if (drives && seen != usable) {
      found.push_back(name + " sees " + counted(seen, name_of(kind)) + ", but the driver reports " +
                      std::to_string(usable) + " usable");
    }
  }
  return found;
}

FrameworkCheck check_framework(const PythonEnvironment& environment, const FrameworkProbe& probe,
                               const std::vector<std::string>& inherited) {
  const ProbeRequest request{limited(framework_probe_command(environment.python, probe), inherited),
                             framework_probe_deadline_ms};
  FrameworkCheck check;
  check.environment_root = environment.root;
  check.framework = probe.name;
  check.answer = to_answer(run_probes({request}).front());
  check.at = posix::wall_clock();
  return check;
}

Status FrameworkChecks::keep(const FrameworkCheck& check) const {
  if (Status made = posix::make_folders(folder_, 0700); !made.ok()) return made;
  Result<posix::Fd> folder = posix::open_folder(folder_);
  if (!folder.ok()) return std::move(folder).error();
  return posix::replace_file_at(folder.value().get(),
                                check_file(check.environment_root, check.framework),
                                to_record(check).encode());
}

std::optional<FrameworkCheck> FrameworkChecks::last(const std::string& environment_root,
                                                    const std::string& framework) const {
  const std::string path = folder_ + "/" + check_file(environment_root, framework);
  Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_check_bytes);
  if (!bytes.ok()) return std::nullopt;
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok()) return std::nullopt;
  FrameworkCheck check = from_record(record.value());
  const bool same = check.environment_root == environment_root && check.framework == framework;
  return same ? std::optional<FrameworkCheck>(std::move(check)) : std::nullopt;
}

}  // namespace gpl::probe
