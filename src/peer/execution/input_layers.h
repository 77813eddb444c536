#pragma once

#include <memory>
#include <string>
#include <vector>

#include "peer/execution/input_tree.h"
#include "peer/results/result_merge.h"

namespace gpl::peer {

/// Combines the files of several jobs into one input. No function does any I/O.

/// A layer with the files that the cluster lists for its job. The input itself is the top layer.
struct ListedLayer {
  InputLayer layer;
  JobRecord job;
  std::shared_ptr<const MergedResults> listing;
  std::vector<std::shared_ptr<const JobDescription>> reruns = {};  ///< of `layer.redone_by`
  std::vector<TaskRange> failed = {};                              ///< only if there are reruns
  std::vector<TaskRange> pruned = {};                              ///< their files are left out
};

struct LayeredInput {
  /// The files to download from one job.
  struct Part {
    JobId job;
    bool is_source = false;
    std::vector<wire::ResultFile> files;
  };
  SelectedInput selected;
  std::vector<Part> parts = {};
  std::vector<std::string> warnings = {};
};

/// `layers` starts with the lowest. Errors are those of `select_input`. With `needs_success`, it is
/// also Code::invalid if a task failed and no rerun has repeated it.
Result<LayeredInput> combine_layers(const JobInput& input, const std::vector<ListedLayer>& layers,
                                    bool needs_success);

/// Selects all output files and deletions for JobInput::is_overlay. Missing files cause only
/// warnings, because a session must be able to start after its job's machine was lost.
LayeredInput select_overlay(const ListedLayer& listed);

/// Selects the files that the task of `earlier` wrote after its last checkpoint.
Result<LayeredInput> select_unsaved(const CheckpointWish& checkpoint, TaskId task,
                                    const ListedLayer& earlier);

}  // namespace gpl::peer
