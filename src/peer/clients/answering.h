#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "gpl/wire/course.h"
#include "peer/base/pool.h"
#include "peer/clients/members/permissions.h"
#include "peer/cluster/log/job_history.h"

namespace gpl::peer {

class ClientSession;

/// A question that a client waits to have answered. Whoever works on it has a copy, usually in what
/// it is to be called back with. When the last copy is gone and no last answer was given, that is
/// noticed: nothing stays open because somebody forgot it.
class OpenQuestion {
 public:
  /// One that nobody looks after.
  OpenQuestion(std::uint32_t number) : number_(number) {}
  /// `dropped`: nobody works on it any more, and it was not answered. Told from wherever that was.
  OpenQuestion(std::uint32_t number, const wire::Question& body, std::function<void()> dropped)
      : number_(number), asked_(std::make_shared<Asked>(wire::Course(body), std::move(dropped))) {}

  operator std::uint32_t() const { return number_; }
  /// It was answered so; whether that was the last one. Of one that nobody looks after it is.
  bool answered(const wire::Answer& answer) const {
    if (!asked_) return true;
    const bool last = asked_->course.is_last(answer);
    if (last) asked_->dropped = nullptr;
    return last;
  }

 private:
  struct Asked {
    Asked(wire::Course how, std::function<void()> told) : course(how), dropped(std::move(told)) {}
    Asked(const Asked&) = delete;
    Asked& operator=(const Asked&) = delete;
    ~Asked() {
      if (dropped) dropped();
    }

    wire::Course course;
    std::function<void()> dropped;  ///< empty once it was answered
  };

  std::uint32_t number_;
  std::shared_ptr<Asked> asked_;
};

/// Of a job whose description was asked for and not told.
inline constexpr const char* options_lost =
    "the job's options cannot be read from this peer's disk. Use another peer, or restart this one";

/// Works on one question of a client that takes more than a moment. Its session has all of them in
/// one map, by the question's number. It ends with the last answer, with the session, or when the
/// client has lost interest: from then on nothing is told.
class Answering {
 public:
  /// What other peers know of a job; of those that have said it.
  using Notes = std::map<PeerId, wire::JobNotes>;

  Answering(ClientSession& session, OpenQuestion question);
  virtual ~Answering() = default;
  Answering(const Answering&) = delete;
  Answering& operator=(const Answering&) = delete;

  /// To be called once, after the making.
  virtual void begin() = 0;
  /// The client has handed on so many bytes of output.
  virtual void taken(std::uint64_t bytes) { static_cast<void>(bytes); }
  /// To the command that the question is about.
  virtual void signal(std::int32_t number) { static_cast<void>(number); }
  /// Input under the same number. False: this is no question that takes some.
  virtual bool input(wire::SendInput& more) {
    static_cast<void>(more);
    return false;
  }
  /// Data for the tunnel that this request has opened.
  virtual void tunnel_data(wire::TunnelData& data) { static_cast<void>(data); }
  /// The connection takes more again.
  virtual void go_on() {}

  /// It is over: what comes back is not heard any more.
  void end() { ticket_.drop(); }

 protected:
  ClientSession& session() const { return session_; }
  const OpenQuestion& question() const { return question_; }
  const Ticket& ticket() const { return ticket_; }
  void answer(wire::Answer answer);
  void refuse(const Error& error);
  /// Asks these what they know of a job. Told once all have said it, or a second has passed; at
  /// once where there is nobody to ask.
  void ask_notes(JobId job, const std::vector<PeerId>& peers,
                 std::function<void(const Notes&)> told) const;
  /// The same for any question that has one answer.
  using Said = std::map<PeerId, wire::Answer>;
  void ask_each(const std::vector<PeerId>& peers, const wire::Question& question, Duration within,
                std::function<void(const Said&)> told) const;
  /// Of these jobs, whole and decrypted: also where the state has abridged them, unless they are
  /// lost. Requires the state. One at a time; where the disk does not answer, the question is to be
  /// asked again.
  void read_descriptions(const std::vector<JobId>& jobs,
                         std::function<void(JobHistory::Descriptions)> told);
  /// The same, with their variables restored. A job whose variables are gone, or do not arrive in
  /// time, keeps its `variables_tree`.
  void read_with_variables(const std::vector<JobId>& jobs, Duration timeout,
                           const std::function<void(JobHistory::Descriptions)>& done);
  /// For what comes back after this may be over.
  template <class F>
  auto guarded(F f) const {
    return ticket_.guard(std::move(f));
  }

 private:
  ClientSession& session_;
  OpenQuestion question_;
  posix::Timer reading_;
  Ticket ticket_;
};

/// An Answering with the components that its handler uses. They outlive every session.
template <class Context>
class AnsweringWith : public Answering {
 public:
  AnsweringWith(ClientSession& session, OpenQuestion question, const Context& context)
      : Answering(session, std::move(question)), context_(context) {}

 protected:
  const Context& context() const { return context_; }

 private:
  const Context& context_;
};

}  // namespace gpl::peer
