#pragma once

#include <memory>
#include <vector>

#include "sim/machine.h"

namespace gpl::sim {

/// Stands in for the mesh. It links processes that can reach each other, and closes silent links.
class SimLinks {
 public:
  /// In a cluster with sparse links, the first machines are the hubs.
  static constexpr std::size_t hub_count = 7;

  SimLinks(World& world, const Network& network, const Setup& setup)
      : world_(world), network_(network), setup_(setup) {}

  void start(const std::vector<std::unique_ptr<Machine>>& machines);
  /// A process has started, and dials the others at once.
  void dial_soon();
  /// The socket between two machines closes, and `at` notices that after `delay`.
  void close(Machine& at, const Machine& other, Micros delay);

 private:
  struct End {
    Machine* machine = nullptr;
    std::size_t process = 0;
  };
  struct Link {
    End one;
    End other;
    std::uint64_t connection = 0;  ///< the latest
    bool is_up = false;
    Micros worked_at = 0;
  };

  void poll();
  void update(Link& link);

  World& world_;
  const Network& network_;
  const Setup& setup_;
  std::vector<Link> links_;
  std::uint64_t connections_ = 0;
  bool is_dialling_ = false;
};

}  // namespace gpl::sim
