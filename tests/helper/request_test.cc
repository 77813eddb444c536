#include "gpl/helper/request.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("helper requests") {

using namespace gpl::helper;

static bool is_accepted(const Request& request) {
  return decode_request(encode_request(request)) == request;
}

TEST_CASE("each kind of request survives its encoding") {
  CHECK(is_accepted(Open{own_build(), "member:ana", {"/dev/nvidia1"}, {"renderD128"}}));
  CHECK(is_accepted(Mount{Mount::Kind::overlay, "/var/lib/gpl/a/work", "/var/lib/gpl/b,c:d"}));
  CHECK(is_accepted(Unmount{"/var/lib/gpl/a"}));
  CHECK(is_accepted(Start{Role::errand}));
  CHECK(is_accepted(Start{Role::guard, Graft{"/var/lib/gpl/a", "/home/ana/p"}}));
  CHECK(is_accepted(Start{Role::guard, Graft{"/var/lib/gpl/a", "/p", true, {"/p/env", "/tmp/"}}}));
}

TEST_CASE("a path must be a plain one below the worker's directory") {
  for (const std::string path :
       {"", "/etc", "/var/lib/gpl", "/var/lib/gpl/", "/var/lib/gpl2/a", "/var/lib/gpl/../../../etc",
        "/var/lib/gpl/a/./b", "/var/lib/gpl//a", "var/lib/gpl/a"}) {
    CAPTURE(path);
    CHECK(!decode_request(encode_request(Unmount{path})));
    CHECK(!decode_request(encode_request(Mount{Mount::Kind::writable, path, "/var/lib/gpl/a"})));
    CHECK(!decode_request(encode_request(Mount{Mount::Kind::writable, "/var/lib/gpl/a", path})));
    CHECK(!decode_request(encode_request(Start{Role::guard, Graft{path, "/p"}})));
  }
}

TEST_CASE("only a guard gets a graft, at a plain absolute path") {
  const std::string source = "/var/lib/gpl/a";
  CHECK(!decode_request(encode_request(Start{Role::errand, Graft{source, "/p"}})));
  CHECK(!decode_request(encode_request(Start{Role::guard, Graft{source, "/p", true, {"env"}}})));
  for (const std::string target : {"", "/", "p", "/p/", "//p", "/p/..", "/./p"}) {
    CAPTURE(target);
    CHECK(!decode_request(encode_request(Start{Role::guard, Graft{source, target}})));
  }
}

TEST_CASE("only the nodes of GPUs can be hidden") {
  for (const std::string node :
       {"/etc/passwd", "/dev/nvidiactl", "/dev/nvidia0/../sda", "../sda", ""})
    CHECK(!decode_request(encode_request(Open{"", "gpl-0", {node}, {}})));
}

TEST_CASE("a closed socket is not a response") {
  CHECK(decode_response(encode_response(pid_t{7})).value() == 7);
  CHECK(decode_response(encode_response(gpl::Error{gpl::Code::io, "why"})).error().message ==
        "why");
  CHECK(decode_response("").error().code == gpl::Code::busy);
}
}  // TEST_SUITE("helper requests")
