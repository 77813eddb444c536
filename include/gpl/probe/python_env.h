#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/environment.h"

namespace gpl::probe {

/// Where to look for Python environments, and what tells.
struct EnvironmentSearch {
  std::string system_root;              ///< stands in for / in a test; "" is the machine itself
  std::vector<std::string> asked;       ///< --environment: folders or interpreters
  std::vector<std::string> configured;  ///< roots from the configuration
  std::string home;                     ///< the user's home folder; "" none
  std::string folder;                   ///< the current folder, for relative paths and pyenv
  std::string path;                     ///< $PATH
  std::string virtual_env;              ///< $VIRTUAL_ENV
  std::string conda_prefix;             ///< $CONDA_PREFIX
  std::string pyenv_root;               ///< $PYENV_ROOT
  std::string pyenv_version;            ///< $PYENV_VERSION
};

/// Takes PATH, VIRTUAL_ENV, CONDA_PREFIX, PYENV_ROOT and PYENV_VERSION from `environment`, which
/// holds "NAME=VALUE". Pure.
EnvironmentSearch environment_search(const std::vector<std::string>& environment, std::string home,
                                     std::string folder);

/// Of what this process was given.
EnvironmentSearch own_environment_search();

/// The environments that were found, and what was looked for and is not there or is broken.
struct FoundEnvironments {
  std::vector<PythonEnvironment> environments;
  std::vector<ProbeProblem> problems;
};

/// Every Python environment, each root once, from files alone: no Python is started. In this order:
/// those asked for, those configured, $VIRTUAL_ENV, $CONDA_PREFIX, python3 on PATH (scripts in its
/// place resolved), /usr/bin/python3, conda's and pyenv's. What was asked for and is not there is a
/// problem; the problems of one environment are in it, and hide no other.
FoundEnvironments find_environments(const EnvironmentSearch& search);

/// One environment, with what it takes to carry it elsewhere.
struct LocalPython {
  enum class Kind { venv, conda, installation };
  Kind kind = Kind::venv;
  PythonEnvironment environment;
  std::vector<std::string> sites;  ///< its folders of packages
  std::vector<std::string>
      sources;  ///< outside of these: of editable installs, and what .pth files add
  std::string
      interpreter;  ///< the installation of a venv's, if it runs wherever it lies (uv's builds)
  std::string package_list = {};  ///< as in PackageRecord
};
/// The one at `path`, a folder or an interpreter. Nothing where there is none that can run.
std::optional<LocalPython> read_python(const std::string& path, const EnvironmentSearch& search);
/// The one that a person means who types `python` or `uv run` here: $VIRTUAL_ENV, $CONDA_PREFIX,
/// the project's .venv (before conda's base), python3 on PATH if it is a venv's or pyenv's. Nothing
/// where that is the machine's own.
std::optional<LocalPython> active_python(const EnvironmentSearch& search);
/// The .venv of this folder, or of the project (pyproject.toml) that it lies in; "": none.
std::string project_venv(const EnvironmentSearch& search);
/// Notes in `python` what a machine must be for it to travel there, by the tags of its wheels (PEP
/// 425, PEP 600).
void read_needs(const LocalPython& local, JobPython& python);
/// Is another one once packages have been installed in one of them, or removed. A look at a folder
/// each.
std::int64_t stamp_of(const std::vector<PythonEnvironment>& environments);
/// HostFacts::libc. Asks getconf(1), since this program has a C library of its own.
std::string libc_version();

}  // namespace gpl::probe
