#include "gpl/net/tunnel_end.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <optional>
#include <string>

#include "gpl/net/dialer.h"
#include "gpl/net/forward_listener.h"
#include "gpl/posix/tcp_sockets.h"
#include "run_until.h"

TEST_SUITE("tunnel end") {

using namespace gpl;
constexpr std::uint32_t first_credit = wire::TunnelData::initial_credit;

/// A program's loopback connection to a tunnel end. The test plays the other end.
struct Tunnel {
  Tunnel() {
    const auto adopt = [this](posix::Fd socket) {
      const auto send = [this](const wire::TunnelData& message) {
        sent += message.data;
        granted += message.credit;
        returned += message.returned_credit;
        has_sent_end = message.end;
      };
      end = net::TunnelEnd::adopt(*loop, std::move(socket),
                                  {send,
                                   [this](bool is_complete) {
                                     result = is_complete;
                                     end.reset();
                                   }})
                .value();
    };
    net::ForwardListener listener(*loop, adopt, [](const std::string& text) { FAIL(text); });
    REQUIRE(listener.listen({"127.0.0.1", 0}).ok());
    const net::Dialer dialer =
        net::Dialer::tcp(*loop, listener.address(),
                         [this](Result<posix::Fd> made) { program = std::move(made).value(); });
    run_until(*loop, [this] { return program.valid() && end; });
  }

  /// Everything that the program receives, followed by how the stream ended.
  std::string read_to_end() const {
    ::fcntl(program.get(), F_SETFL, 0);
    std::string text;
    char byte = 0;
    ssize_t got = 0;
    while ((got = ::read(program.get(), &byte, 1)) > 0) text += byte;
    return text + (got < 0 && errno == ECONNRESET ? "<reset>" : "<end>");
  }

  std::unique_ptr<posix::Loop> loop = make_loop();
  posix::Fd program;
  std::optional<net::TunnelEnd> end;
  std::string sent;
  std::size_t granted = 0;
  std::size_t returned = 0;
  bool has_sent_end = false;
  std::optional<bool> result;
};

TEST_CASE_FIXTURE(Tunnel, "it reads no more than the other end has granted") {
  const std::string data(first_credit + 100, 'x');
  REQUIRE(::write(program.get(), data.data(), data.size()) == data.size());
  run_until(*loop, [&] { return sent.size() >= first_credit; });
  run_ready(*loop);
  CHECK(sent.size() == first_credit);
  end->receive({"", 60});
  run_until(*loop, [&] { return sent.size() > first_credit; });
  CHECK(sent.size() == first_credit + 60);
}

TEST_CASE_FIXTURE(Tunnel, "the window grows only for a sender that it has blocked") {
  end->receive({std::string(first_credit / 2, 'x')});
  CHECK(granted == first_credit / 2);
  end->receive({"x", 0, true});
  CHECK(granted > 2 * first_credit);
}

TEST_CASE_FIXTURE(Tunnel, "an idle sender returns its extra credit, which shrinks the window") {
  end->receive({"x", 1000, true});
  run_until(*loop, [&] { return returned > 0; });
  CHECK(returned == 1000);
  end->receive({"", 0, false, false, static_cast<std::uint32_t>(granted - 1)});
  end->receive({std::string(first_credit + 1, 'x')});
  CHECK(result == false);
}

TEST_CASE_FIXTURE(Tunnel, "data beyond the window resets the connection") {
  end->receive({std::string(first_credit + 1, 'x')});
  CHECK(result == false);
  CHECK(read_to_end() == "<reset>");
}

TEST_CASE_FIXTURE(Tunnel, "it is complete only when both directions have ended") {
  end->receive({"bye", 0, false, true});
  CHECK(read_to_end() == "bye<end>");
  CHECK(!result.has_value());
  program.reset();
  run_until(*loop, [&] { return result.has_value(); });
  CHECK((*result && has_sent_end));
}

TEST_CASE_FIXTURE(Tunnel, "a stream that was cut does not look complete") {
  end->receive({"part"});
  end->close_after_writing();
  run_until(*loop, [&] { return result.has_value(); });
  CHECK(read_to_end() == "part<reset>");
}

TEST_CASE_FIXTURE(Tunnel, "a closed socket belongs to nobody") {
  CHECK(posix::user_at_other_end(program.get()) == ::geteuid());
  end->receive({"", 0, false, true});
  end.reset();
  CHECK(!posix::user_at_other_end(program.get()).has_value());
}

}  // TEST_SUITE("tunnel end")
