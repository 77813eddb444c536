#pragma once

#include <string>
#include <string_view>

namespace gpl {

struct EnvironmentVariable {
  std::string name;
  std::string value;
  friend bool operator==(const EnvironmentVariable&, const EnvironmentVariable&) = default;
};

/// Of a variable: a launcher inside a job would take it for its own batch system's.
inline bool is_of_other_launcher(std::string_view name) {
  return name.starts_with("SLURM_") || name.starts_with("OMPI_") || name.starts_with("PMI_");
}

}  // namespace gpl
