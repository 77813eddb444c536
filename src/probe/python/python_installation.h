#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/probe/python_env.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

/// A program that is a script in an interpreter's place.
struct PythonShim {
  bool is_pyenv = false;
  std::string pyenv_root;  ///< as the script sets it; "" it does not
  std::string exec_path;  ///< of another script: the one Python that it replaces itself by; "" none
  friend bool operator==(const PythonShim&, const PythonShim&) = default;
};

/// Nothing when the text does not begin with #!.
std::optional<PythonShim> parse_python_shim(std::string_view text);

/// The interpreter that the program at `path` leads to, without running it: `path` itself when it
/// is no script; of a pyenv shim that of $PYENV_VERSION, .python-version in the folder or above,
/// or pyenv's version file. Code::not_found when pyenv leaves it to the rest of PATH ("system"),
/// else Code::unsupported with a clause for people.
Result<std::string> resolve_python(const SystemRoot& root, const std::string& path,
                                   const EnvironmentSearch& search);

/// What a virtual environment's pyvenv.cfg says (PEP 405; virtualenv and uv write it too).
struct PyvenvConfig {
  std::string home;              ///< the folder of the interpreter that it was made from
  std::string version;           ///< "3.11.2"; "" unknown
  bool system_packages = false;  ///< the base installation's packages count as well
  friend bool operator==(const PyvenvConfig&, const PyvenvConfig&) = default;
};

/// Lines of `key = value`, keys in any case; what is no such line says nothing.
PyvenvConfig parse_pyvenv_config(std::string_view text);

/// The numbers at the front of a Python version, two or three of them: "3.11.2" of
/// "3.11.2.final.0"; "" when there are fewer than two.
std::string python_version_numbers(std::string_view text);

/// One Python installation or virtual environment, as its files show it.
struct PythonInstallation {
  std::string root;                ///< sys.prefix, without links
  std::string python;              ///< its interpreter; "" none there
  std::string version;             ///< "3.11.2", or "3.11" when no file tells more; "" unknown
  std::vector<std::string> sites;  ///< the folders of packages, in the order of sys.path
  bool is_conda = false;
  std::string base;  ///< of a virtual environment: the installation that it was made from
  std::vector<std::string> problems;  ///< for people
};

/// What is at `path`: an installation's folder, an interpreter (scripts in its place are followed),
/// or a plain folder of packages. Packages of the user (~/.local) and of a virtual environment's
/// base count as Python's site module has them; PYTHONPATH does not, as no job inherits it.
/// Code::not_found when there is nothing, or a shim leads on along PATH; Code::unsupported for what
/// is no Python 3; the message is a clause for people.
Result<PythonInstallation> read_python_installation(const SystemRoot& root, const std::string& path,
                                                    const EnvironmentSearch& search);

}  // namespace gpl::probe
