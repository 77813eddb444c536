#include "peer/work/lender.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/python_env.h"
#include "peer/parts.h"

namespace gpl::peer {
namespace {

constexpr Duration probe_every = seconds(300);

}  // namespace

Lender::Lender(Parts& parts, probe::Configuration configuration, Lending lending,
               std::function<void()> looked)
    : parts_(parts),
      configuration_(std::move(configuration)),
      lending_(std::move(lending)),
      looked_(std::move(looked)) {}

void Lender::start() {
  again_ = parts_.loop.after(probe_every, [this] { start(); });
  if (std::exchange(probing_, true)) return;
  parts_.pool->ask(
      ticket_,
      [this, configuration = configuration_] {
        PeerOffer offer = probe_offer(configuration, lending_, &ends_);
        const std::int64_t stamp = probe::stamp_of(offer.environments);
        return std::pair(std::move(offer), stamp);
      },
      [this, asked = configuration_.environments.size()](std::pair<PeerOffer, std::int64_t> found) {
        // It lacks one that was added meanwhile, and would take that back.
        if (asked != configuration_.environments.size()) {
          probing_ = false;
          return start();
        }
        stamp_ = found.second;
        probed_as(std::move(found.first));
      },
      Pool::Length::lengthy);
}

/// On the pool: they may lie on a server that does not answer.
void Lender::look_at_environments() {
  if (!probed_ || probing_ || std::exchange(stamping_, true)) return;
  parts_.pool->ask(
      ticket_, [environments = probed_->environments] { return probe::stamp_of(environments); },
      [this](std::int64_t stamp) {
        stamping_ = false;
        if (stamp != stamp_) start();
      },
      Pool::Length::lengthy);
}

void Lender::add_environment(PythonEnvironment environment) {
  const auto is_it = [&](const PythonEnvironment& each) { return each.root == environment.root; };
  if (!probed_ || std::any_of(probed_->environments.begin(), probed_->environments.end(), is_it))
    return;
  configuration_.environments.push_back(environment.root);
  probed_->environments.push_back(std::move(environment));
  probed_ = fitted(std::move(*probed_));
  tell();
}

void Lender::probed_as(PeerOffer offer) {
  probing_ = false;
  if (probed_ && same_for_placing(*probed_, offer)) return;
  const bool first = !std::exchange(probed_, std::move(offer)).has_value();
  if (first)
    if (const Status fine = check_limits(*probed_, lending_); !fine.ok())
      parts_.note(fine.error().message);
  tell();
  if (first) looked_();
}

void Lender::tell() {
  if (!probed_) return;
  offered_ = offer_now();
  parts_.keeper->send(wire::to_keeper::OfferChanged{*offered_});
  parts_.assignments->tell_worker().offers(*offered_);
}

/// While the disk is full nothing more is taken on, by whomever it would be placed.
void Lender::look() {
  const auto full = parts_.disk.shortage();
  if (full.has_value() != disk_full_since_.has_value()) {
    disk_full_since_ = full ? std::optional(parts_.loop.now()) : std::nullopt;
    parts_.note(full ? full->message : "there is space again in " + parts_.state_folder);
  }
  look_at_environments();
  if (probed_ && offered_ && !(offer_now() == *offered_)) tell();
}

PeerOffer Lender::offer_now() const {
  PeerOffer offer =
      apply_limits(*probed_, lending_, local_minute_of_day(posix::wall_clock()), is_draining());
  offer.data = parts_.data->latest();
  offer.others = parts_.neighbours->taken(offer.host, probed_->host, parts_.loop.now());
  if (disk_full_since_ && offer.closed.empty()) offer.closed = "its disk is full";
  if (leaving_ && offer.closed.empty()) offer.closed = "it leaves the cluster";
  return offer;
}

Status Lender::set_draining(bool draining) {
  Status status = peer::set_draining(parts_.state_folder, draining);
  if (status.ok()) tell();
  return status;
}

bool Lender::is_draining() const { return peer::is_draining(parts_.state_folder); }

void Lender::set_leaving(bool leaving) {
  leaving_ = leaving;
  tell();
}

}  // namespace gpl::peer
