#include "doctor/gpu_check_redactor.h"

#include <doctest/doctest.h>

namespace gpl::doctor {

TEST_SUITE("GPU report redaction") {
namespace {

std::string redacted_for_ana(const std::string& text) {
  return Redactor({"ana", "Lab1", ""}, {"TOKEN=open sesame", "HOME=/home/ana", "N=1"}).redact(text);
}

TEST_CASE("names, values, paths, addresses and keys are removed") {
  CHECK(redacted_for_ana("ana on lab1.example.org:77") == "<hidden> on <hidden>");
  CHECK(redacted_for_ana("token='open sesame'") == "token='<hidden>'");
  CHECK(redacted_for_ana("in /home/ana/thesis/a.py (~/b, file:/data/c)") ==
        "in <path> (<path>, <path>)");
  CHECK(redacted_for_ana("10.0.0.7<4000> [fe80::1] bo@example.org http://proxy") ==
        "<hidden> [<hidden>] <hidden> <path>");
  CHECK(redacted_for_ana("hf_0123456789abcdefghijklmnop") == "<hidden>");
}

TEST_CASE("the words that explain an error are kept") {
  for (const char* text : {"Driver/library version mismatch 580.65.06", "c10::Error on cuda:1",
                           "cannot open /dev/nvidia0", "banana analysis", ""})
    CHECK(redacted_for_ana(text) == text);
  CHECK(redacted_for_ana("/home/ana/env/lib/libcudnn.so.9: undefined symbol") ==
        "<path>/libcudnn.so.9: undefined symbol");
}

}  // namespace
}  // TEST_SUITE("GPU report redaction")

}  // namespace gpl::doctor
