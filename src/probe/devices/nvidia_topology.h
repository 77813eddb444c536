#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

namespace gpl::probe {

/// Accelerator::links of each card, by index.
using NvidiaLinks = std::map<int, std::vector<std::uint32_t>>;

/// Parses the matrix of `nvidia-smi topo -m`. SYS is 1, NODE 2, PHB 3, PXB 4, PIX 5, and a set of N
/// NVLinks 5 + N. Anything else is 0. Rows that do not match the header, and cards from index 64
/// on, are left out.
NvidiaLinks parse_nvidia_topology(std::string_view text);

}  // namespace gpl::probe
