#pragma once

#include "gpl/core/job_status.h"
#include "gpl/wire/client_message.h"

/// Access to the typed fields of status replies. gpl 0.1.0 has text in their place: its peers send
/// only that text, and its clients parse it. This file is the only code that depends on the text.
namespace gpl::wire {

/// Returns the typed status. For a reply of gpl 0.1.0, it is derived from the text, and the only
/// reasons that can be recognized are `lost_contact` and `max_failures`.
JobStatus status_of(const JobSummary& job);
PeerState state_of(const PeerSummary& peer);
/// Whether it is neither unreachable nor given up.
bool is_reachable(const PeerSummary& peer);

inline bool has_ended(const JobSummary& job) { return status_of(job).state == JobState::ended; }

/// Returns true if some tasks of a waiting array have already been assigned to peers.
bool has_started_tasks(const Explanation& explanation);

/// Sets the typed state and its name, which is also the value in JSON output.
void set_state(JobSummary& job, JobState state);
void set_state(PeerSummary& peer, PeerState state);

/// Adds the text that a client at `level` reads in place of `Explanation::started_tasks`.
void adapt_to_level(Explanation& explanation, FeatureLevel level);

/// Clients of gpl 0.1.0 expect `JobSummary::why` and `JobSummary::checkpoint` to start with these.
inline constexpr const char* lost_contact_prefix = "lost contact";
inline constexpr const char* max_failures_text = "stopped by --max-failures";
inline constexpr const char* checkpoint_saved_prefix = "saved";

}  // namespace gpl::wire
