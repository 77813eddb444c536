#include "gpl/core/device.h"

#include "gpl/core/text.h"

namespace gpl {
namespace {

std::optional<int> parse_small(std::string_view text) {
  return text.starts_with('-') ? std::nullopt : number_in<int>(text);
}

}  // namespace

std::string device_id(AcceleratorKind kind, int index) {
  return std::string(name_of(kind)) + ":" + std::to_string(index);
}

std::optional<AcceleratorKind> accelerator_kind(std::string_view word) {
  for (const AcceleratorKind kind :
       {AcceleratorKind::cuda, AcceleratorKind::rocm, AcceleratorKind::mps, AcceleratorKind::xpu}) {
    if (word == name_of(kind)) return kind;
  }
  return std::nullopt;
}

Result<ComputeCapability> parse_compute_capability(std::string_view text) {
  const std::size_t dot = text.find('.');
  const std::optional<int> major = parse_small(text.substr(0, dot));
  const std::optional<int> minor =
      dot == std::string_view::npos ? std::nullopt : parse_small(text.substr(dot + 1));
  if (major && minor) return ComputeCapability{*major, *minor};
  return Error{Code::invalid, "'" + std::string(text) +
                                  "' is not a compute capability. Use MAJOR.MINOR, such as 8.9"};
}

std::string_view withdrawal_name(const Accelerator& device) {
  switch (*device.outage) {
    case DeviceOutage::faulty:
      return "faulty";
    case DeviceOutage::unknown:
      return "unavailable";
    case DeviceOutage::none:
      break;
  }
  return *device.drained ? "drained" : "";
}

std::string to_string(ComputeCapability capability) {
  return std::to_string(capability.major_number) + "." + std::to_string(capability.minor_number);
}

}  // namespace gpl
