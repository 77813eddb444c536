#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/manifest.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

/// Builds the tree to stage for a job that has inputs from other jobs. No function does any I/O.
namespace gpl::peer {

/// The part of a job's output files that one input names.
struct SelectedInput {
  std::string name;
  /// Ordered by path, at and below `name`.
  std::vector<artifact::TreeEntry> entries;
  /// The regular files among them, under the paths that they have in their job.
  std::vector<wire::ResultFile> files;
  std::vector<std::string> removed = {};  ///< only for an overlay, whose name is "."
};

/// Reports lost files as unreachable if one of `tasks` wrote them. An unreachable peer has a copy
/// of the files or the checkpoint of these tasks.
void await_copies(wire::Results& results, const std::vector<TaskRange>& tasks);

/// Selects the input from `results`, the files of all tasks of `producer`. If the input's path is a
/// link to another output file or directory, that is selected instead.
///
/// Code::busy: a holder is unreachable, and may come back. Code::invalid: the path does not exist,
/// its files are gone or incomplete, or two tasks disagree about one. The message names the job and
/// the path.
Result<SelectedInput> select_input(const JobInput& input, const JobRecord& producer,
                                   const wire::Results& results, bool may_be_empty = false);

artifact::TreeEntry tree_entry_of(const wire::ResultFile& file, std::string path);

/// Places the inputs in order, each replacing earlier ones at its name, and then `base` on top. The
/// client has removed the job's own files at those names, so `base` has only entries with
/// precedence: data that was named later, or a checkpoint. If `base` is a checkpoint, pass its
/// directory as `checkpoint`; nothing in there is taken from an input. Overlays go on top of all
/// that.
artifact::Manifest compose_tree(const artifact::Manifest& base,
                                const std::vector<SelectedInput>& inputs,
                                const CheckpointWish* checkpoint);

/// "cannot use 'PATH' from job 12: REASON".
Error input_error(Code code, const JobInput& input, const std::string& reason);

}  // namespace gpl::peer
