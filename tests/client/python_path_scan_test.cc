#include "client/environments/python_path_scan.h"

#include <doctest/doctest.h>

TEST_SUITE("python path scan") {

TEST_CASE("shell code that drops PYTHONPATH is told from code that keeps it") {
  const auto drops = [](const char* code) {
    return gpl::client::drops_python_path({"sh", "-c", code}, "/nonexistent");
  };
  for (const char* code : {"PYTHONPATH=. python a.py", "export PYTHONPATH := src",
                           "unset A PYTHONPATH", "env -u A -u PYTHONPATH python", "env -i python",
                           "bin/python3 -X dev -I a.py", "python -uE a.py"})
    CHECK_MESSAGE(drops(code), code);
  for (const char* code :
       {"PYTHONPATH=\"$(dirname \"$0\"):$PYTHONPATH\" python", "PYTHONPATH=${PYTHONPATH}:. python",
        "python -u a.py -I", "python -mEval", "echo $PYTHONPATH # PYTHONPATH=."})
    CHECK_MESSAGE(!drops(code), code);
}

}  // TEST_SUITE("python path scan")
