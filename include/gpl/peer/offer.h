#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/config/configuration.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::peer {

using config::Lending;

/// What the command line says of it, as typed; it goes before the configuration.
struct LendingOptions {
  std::optional<std::string> offer;   ///< --offer DEVICES
  std::optional<std::string> cpus;    ///< --cpus N
  std::optional<std::string> memory;  ///< --memory SIZE
};

/// The configuration's limits with those of the command line in their place. Code::invalid names
/// the option.
Result<Lending> with_options(Lending lending, const LendingOptions& options);

/// Whether the limits make sense on the machine that was probed, to be asked at the start: a device
/// that is not there (with those that are), and more processors or memory than there are, are
/// Code::invalid. NVIDIA cards are not checked while their driver fails.
Status check_limits(const PeerOffer& probed, const Lending& lending);

/// Whether the probe that gave these results found nvidia-smi.
bool has_nvidia_tool(const std::vector<Accelerator>& cards,
                     const std::vector<ProbeProblem>& problems);
/// Returns why that probe could not list NVIDIA's cards. Returns "" if it could, if the driver
/// reports that there are none, or if nvidia-smi is not installed.
std::string nvidia_failure(const std::vector<Accelerator>& cards,
                           const std::vector<ProbeProblem>& problems);
/// Whether `lending` names an NVIDIA card, a slice or the kind, and `cards` has no match for it.
bool names_unlisted_nvidia_card(const Lending& lending, const std::vector<Accelerator>& cards);
/// Removes the cards and slices that `lending` does not offer.
void keep_lent_cards(const Lending& lending, std::vector<Accelerator>& cards);

/// Nothing of the machine, whatever is there: what a coordinator lends.
Lending lend_nothing();

/// What is lent of what was probed, at this minute of the local day (0 to 1439): no more than is
/// there, and `closed` outside the hours and while the peer is draining. What is no longer there is
/// passed over: devices come and go.
PeerOffer apply_limits(PeerOffer probed, const Lending& lending, int minute_of_day, bool draining);

/// By the machine's time zone.
int local_minute_of_day(Instant now);

/// The most that an offer takes within a log entry, encoded.
inline constexpr std::size_t offer_limit_bytes = std::size_t{48} * 1024;

/// This machine without its cards, labelled as `lending` says, but not yet limited by it
/// (check_limits, apply_limits). It fits `offer_limit_bytes`. Searches the disk for Python
/// environments, so call it on the pool.
PeerOffer probe_offer(const config::Configuration& configuration, const Lending& lending);

/// The offer cut to the limit, and a problem in it that says so: environments without frameworks go
/// first, then the last ones, then what problems say, then the last devices.
PeerOffer fitted(PeerOffer offer);
/// Of the offer within an encoded command::PeerUp.
std::size_t encoded_bytes(const PeerOffer& offer);

}  // namespace gpl::peer
