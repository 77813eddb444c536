#include "gpl/slurm/submit/shared_directory.h"

#include "gpl/posix/error.h"
#include "gpl/probe/directory_identity.h"

namespace gpl::slurm {

Status require_shared_directory(JobSpec& spec) {
  const std::optional<probe::DirectoryIdentity> identity = probe::identify_directory(spec.folder);
  if (!identity) return posix::io_error("cannot use directory " + spec.folder);
  (*spec.batch)->shared_directory = identity->to_text();
  return success();
}

}  // namespace gpl::slurm
