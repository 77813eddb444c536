#pragma once

#include <sys/types.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// One of this process's own output descriptors, written without ever blocking and without
/// changing the file status flags that it shares with other processes.
class Sink {
 public:
  /// `fd` stays the caller's. `closed_at_start`: the descriptor was closed when the process began,
  /// so that the first write finds a closed reader.
  explicit Sink(int fd, bool closed_at_start = false);

  /// Writes some of `bytes` and returns how many; 0 when it would block or has failed.
  std::size_t write_some(std::string_view bytes);

  /// 0 while it works; EPIPE when the reader is gone; else the errno value of the failed write.
  int error() const { return error_; }
  bool is_terminal() const;

  /// To poll for writing before the next write_some; -1: always ready.
  int poll_descriptor() const {
    return kind_ == Kind::file || kind_ == Kind::closed ? -1 : target();
  }

 private:
  enum class Kind { closed, file, socket, reopened, shared };
  ssize_t write_once(std::string_view bytes) const;
  int target() const { return own_.valid() ? own_.get() : fd_; }

  int fd_;
  Kind kind_ = Kind::file;
  posix::Fd own_;
  int error_ = 0;
};

/// One stream of a job, on its way to one of this process's descriptors. It never blocks: what the
/// descriptor does not take waits here, bounded by what whoever adds to it holds back.
class OutputQueue {
 public:
  struct Told {
    /// These bytes, which end before `end`, have been handed on; after a failure passed over.
    std::function<void(const wire::Position& end, std::size_t bytes)> handed_on;
    /// Nothing more can be handed on, unless `redirect` is called now. EPIPE: the reader is gone;
    /// else the errno value.
    std::function<void(int error)> failed;
  };

  /// `loop` outlives this. `closed_at_start` as of Sink.
  OutputQueue(posix::Loop& loop, int target, bool closed_at_start, Told told);

  /// `at` is that of the first byte of `data`. `known`: its reader has the same already, so that it
  /// counts as handed on when its turn comes.
  void add(const wire::Position& at, std::string data, bool known = false);
  /// Words that stand for so many bytes of the stream: these are told as handed on, as 0 bytes,
  /// once all of the words have been.
  void add_words(const wire::Position& at, std::string words, std::size_t stand_for);
  /// On a terminal, Python tracebacks then name the files of this local directory.
  void show_sources_in(const std::string& directory);
  /// What was not handed on is forgotten.
  void drop();
  bool drained() const { return pieces_.empty(); }

 private:
  struct Piece {
    wire::Position at;  // of the first byte that is not handed on
    std::string data;
    bool known = false;
    std::optional<std::size_t> stands_for = {};
    std::size_t done = 0;
    bool is_rewritten = false;  ///< `stands_for` is reported as the number of bytes
  };
  void tell(const Piece& piece, std::size_t put);

  void write();
  void pass_over();
  void wait();

  posix::Loop& loop_;
  Sink sink_;
  Told told_;
  std::string source_directory_;
  std::deque<Piece> pieces_;
  posix::Watch writable_;
  bool watched_ = false;
  posix::Timer retry_;  // where the descriptor cannot be waited for
  bool failed_ = false;
};

/// "cannot write to standard output: No space left on device".
std::string words_on_failure(wire::OutputStream stream, int error);

/// Where a job's output goes: this process's descriptors for its stdout and stderr.
struct OutputTargets {
  int out = 1;
  int err = 2;
  bool out_closed = false;  ///< `out` was closed when the process began: nobody reads it
  /// Whole lines, each with its task's number in front: "[17] ...".
  bool tags_tasks = false;
  std::string task_folder = {};  ///< what each task writes goes to a file there: "17.out"; "": not
  bool of_gang = false;          ///< lines have their tags already, and files go by those
  std::string only_rank = {};    ///< its lines alone, without the tag
  std::string source_directory = {};  ///< see OutputQueue::show_sources_in
  std::shared_ptr<Grid> grid = {};    ///< adds the values to each tag: "[17 lr=0.1] ..."
};

}  // namespace gpl::client
