#pragma once

#include "gpl/client/submission.h"
#include "gpl/views/json.h"

namespace gpl::bridge {

/// Adds `origins` to the header of a function's calls. It maps directories of the job's Python
/// environment to the caller's paths, for tracebacks. client/environments/python_files.cc defines
/// the layout.
inline void add_python_origins(Json& header, const client::SubmissionRequest& request) {
  const Boxed<JobPython>& python = request.job.requirement.python;
  if (!python || !request.python) return;
  Json& origins = header["origins"] = {{"", python->environment.root}};
  if (!python->travels) return;
  if (!request.python->interpreter.empty()) origins["interpreter"] = request.python->interpreter;
  for (const auto& [place, paths] : {std::pair("sites/", &request.python->sites),
                                     std::pair("sources/", &request.python->sources)})
    for (std::size_t i = 0; i < paths->size(); ++i)
      origins[place + std::to_string(i)] = (*paths)[i];
}

}  // namespace gpl::bridge
