#include "attempt/keeper/readiness_probe.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::attempt {
namespace {

constexpr Duration probe_timeout = seconds(30);
constexpr Duration healthy_probe_interval = seconds(5);
constexpr Duration failing_probe_interval = seconds(1);
constexpr Duration first_probe_interval = milliseconds(25);
constexpr int failures_until_unready = 3;
constexpr Duration max_unready_time = seconds(300);
constexpr std::size_t status_line_bytes = 12;  // "HTTP/1.1 200"
constexpr std::size_t max_probe_response_bytes = std::size_t{256} * 1024;

}  // namespace

ReadinessProbe::ReadinessProbe(posix::Loop& loop, const ServiceOptions& service,
                               Callbacks callbacks)
    : loop_(loop),
      path_(service.ready_path),
      start_timeout_(service.start_timeout),
      callbacks_(std::move(callbacks)),
      started_at_(loop.now()),
      next_step_(loop.after({}, [this] { probe(); })) {
  fail_after(start_timeout_, "not ready within ");
}

void ReadinessProbe::probe() {
  close_socket();
  is_concluded_ = false;
  if (!posix::is_socket_at(listener_.descriptor, listener_.inode)) {
    listener_ = callbacks_.find_listener();
    if (!listener_.problem.empty()) return conclude(listener_.problem);
    if (!is_ready_) problem_ = "waiting for a response" + (path_.empty() ? "" : " to " + path_);
    callbacks_.changed();
  }
  next_step_ = loop_.after(probe_timeout, [this] {
    close_socket();
    conclude((path_.empty() ? "the server" : path_) + " did not respond within " +
             format_duration(probe_timeout));
  });
  dialer_ =
      net::Dialer::tcp(loop_, {listener_.host, listener_.port}, [this](Result<posix::Fd> socket) {
        if (!socket.ok()) return conclude(socket.error().message);
        path_.empty() ? conclude("") : send_request(std::move(socket).value());
      });
}

void ReadinessProbe::send_request(posix::Fd socket) {
  socket_ = std::move(socket);
  const std::string request =
      "GET " + path_ + " HTTP/1.1\r\nHost: localhost:" + std::to_string(listener_.port) +
      "\r\nUser-Agent: gpl-probe\r\nAccept: */*\r\nConnection: close\r\n\r\n";
  // The request fits the buffer of a new socket. A failure shows when the response is read.
  (void)::send(socket_.get(), request.data(), request.size(), MSG_NOSIGNAL);
  Result<posix::Watch> watch =
      loop_.watch(socket_.get(), posix::Ready::read, [this] { read_response(); });
  if (!watch.ok()) return conclude(watch.error().message);
  readable_ = std::move(watch).value();
}

/// Only the status counts. The rest is read so that the server does not log a broken connection.
void ReadinessProbe::read_response() {
  std::array<char, 16384> buffer;
  const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got > 0) response_.append(buffer.data(), static_cast<std::size_t>(got));
  if (!is_concluded_ && (got <= 0 || response_.size() >= status_line_bytes)) {
    const bool is_http = response_.size() >= status_line_bytes && response_.starts_with("HTTP/1.");
    const int status = is_http ? number_in<int>(response_.substr(9, 3)).value_or(0) : 0;
    conclude(status >= 200 && status < 400 ? ""
             : status > 0                  ? path_ + " returned " + std::to_string(status)
                                           : path_ + " returned no HTTP response");
  }
  if (got <= 0 || response_.size() >= max_probe_response_bytes) close_socket();
}

void ReadinessProbe::close_socket() {
  dialer_.reset();
  readable_.cancel();
  socket_.reset();
  response_ = std::string();
}

void ReadinessProbe::conclude(const std::string& problem) {
  is_concluded_ = true;
  failures_ = problem.empty() ? 0 : std::min(failures_ + 1, failures_until_unready);
  if (problem.empty()) {
    is_ready_ = true;
    deadline_.cancel();
  } else if (is_ready_ && failures_ == failures_until_unready) {
    is_ready_ = false;
    fail_after(std::min(start_timeout_, max_unready_time), "unready for ");
  }
  problem_ = is_ready_ ? "" : problem;
  // Probing adds at most 5% to the time that a server takes to start.
  const Duration while_starting =
      std::clamp(milliseconds((loop_.now() - started_at_).count_ms / 20), first_probe_interval,
                 failing_probe_interval);
  next_step_ = loop_.after(problem.empty() ? healthy_probe_interval
                           : is_ready_     ? failing_probe_interval
                                           : while_starting,
                           [this] { probe(); });
  callbacks_.changed();
}

void ReadinessProbe::fail_after(Duration limit, const std::string& what) {
  deadline_ = loop_.after(limit, [this, text = what + format_duration(limit)] {
    failure_ = text + ": " + problem_;
    callbacks_.changed();
  });
}

}  // namespace gpl::attempt
