#pragma once

#include "gpl/core/upgrade.h"

namespace gpl::peer {

/// Whether a client of this level loses nothing of the job but its layout. It needs none to follow
/// the job or to download its files, and the peer restores it in a rerun of the same files.
inline bool is_usable_at(const JobDescription& job, FeatureLevel level) {
  if (level >= newest_feature_level) return true;
  JobDescription plain = job;
  *plain.spec.layout = {};
  return required_level(plain) <= level;
}

}  // namespace gpl::peer
