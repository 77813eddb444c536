#pragma once

namespace gpl::attempt {

/// The start of `Lost::why` for an attempt that a keeper finds after a reboot. The peer relies on
/// it, and the keepers of all releases use this text.
inline constexpr const char* lost_in_reboot = "its machine was restarted";

}  // namespace gpl::attempt
