#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/result.h"

/// Facts about other processes. A result is empty or zero if the process is gone, if access is
/// denied, or if the back end cannot read that fact.
namespace gpl::posix {

/// Fails if the back end needs a program for this that is not installed.
Status check_inspection_tools();

struct ProcessStatus {
  pid_t pid = 0;
  pid_t parent = 0;
  std::string name;  ///< the first 15 bytes of its title or its program's name
  std::uint64_t cpu_ms = 0;
  std::uint64_t children_cpu_ms = 0;  ///< of the children that it has waited for
  bool is_runnable = false;           ///< on Linux: it runs, or waits for a CPU
};
std::optional<ProcessStatus> process_status(pid_t pid);

/// Returns the processes of this machine, or nothing if the back end cannot read environments,
/// directories and open files.
std::optional<std::vector<pid_t>> inspectable_processes();

/// The path of the program that the process runs.
std::string process_program(pid_t pid);
/// Its argv[0].
std::string process_first_argument(pid_t pid);
/// These two return what the process was started with, or Code::unsupported.
Result<std::vector<std::string>> process_arguments(pid_t pid);
Result<std::vector<std::string>> process_environment(pid_t pid);
/// For a process of the last `inspectable_processes`. The portable back end splits the variables at
/// spaces, and adds the arguments.
std::vector<std::string> searchable_environment(pid_t pid);
std::string process_directory(pid_t pid);
std::string descriptor_path(pid_t pid, int descriptor);

struct OpenFiles {
  struct Written {
    std::string path;
    std::uint64_t size_bytes = 0;
    bool is_stderr = false;  ///< the same file as descriptor 2
  };
  std::vector<Written> written;  ///< regular files that have a name and are open for writing
  bool reads_pipe = false;       ///< on standard input
};
/// Inspects up to `max_descriptors`, and only files whose path starts with `prefix`.
OpenFiles open_files_of(pid_t pid, std::size_t max_descriptors, const std::string& prefix = "");
std::uint64_t bytes_written_by(pid_t pid);
/// The resident part of its mapped files.
std::uint64_t mapped_file_bytes(pid_t pid);
/// One line for each mapping, which ends with the path of its file. Only Linux reports them.
std::string memory_map_of(pid_t pid);

/// Whether the process has the namespaces and the CPU affinity of this one. True if the system
/// cannot tell.
bool shares_surroundings(pid_t pid);

/// Whether the process has installed a handler for the signal.
bool handles_signal(pid_t pid, int number);

}  // namespace gpl::posix
