#include "attempt/keeper/save_history.h"

#include <doctest/doctest.h>

#include <algorithm>

namespace gpl::attempt {
namespace {

using SavedPaths = std::set<std::string>;

/// A program that writes its checkpoint. Each step takes 100 ms.
struct Saver {
  explicit Saver(std::string_view inherited = "")
      : history(seconds(5), inherited, [this](const std::string& path) { return sizes[path]; }) {}

  Moment tick(std::int64_t ms = 100) { return now = now + milliseconds(ms); }
  void open(const std::string& path, std::uint64_t bytes) {
    sizes[path] = bytes;
    history.modified(path, tick());
  }
  void write(const std::string& path, std::uint64_t bytes = 100'000'000,
             SaveHistory::Change change = {}) {
    open(path, bytes);
    history.closed(path, tick(), change);
  }
  void replace(const std::string& path, const std::string& temporary, std::uint64_t bytes) {
    write(temporary, bytes);
    history.removed(temporary, now);
    sizes[path] = bytes;
    history.renamed_to(path, now, true);
  }
  /// The first `files` of three, like Trainer.
  void save_step(int step, int files = 3) {
    const std::string directory = "checkpoint-" + std::to_string(step);
    history.made_directory(directory, tick());
    if (files > 0)
      replace(directory + "/model", directory + "/.tmp" + std::to_string(step), 9'000'000);
    if (files > 1) write(directory + "/optimizer");
    if (files > 2) write(directory + "/state", 500);
  }
  SavedPaths dropped(const SavedPaths& open_files = {}) const {
    return {std::from_range, history.judge(open_files).dropped};
  }

  std::map<std::string, std::uint64_t> sizes;
  Moment now{1'000'000};
  SaveHistory history;
};

TEST_CASE("a save with fewer files is dropped with its directory, however short the pauses") {
  for (const std::int64_t pause_ms : {100, 60'000}) {
    Saver job;
    job.open("events.1", 100);
    for (const int step : {9, 10}) {
      job.tick(pause_ms);
      job.history.modified("events.1", job.now);
      job.save_step(step);
    }
    job.history.removed("checkpoint-9", job.tick());
    CHECK(job.dropped().empty());
    job.tick(pause_ms);
    job.save_step(11, 2);
    CHECK(job.dropped() ==
          SavedPaths{"checkpoint-11/", "checkpoint-11/model", "checkpoint-11/optimizer"});
  }
}

TEST_CASE("the first save of an attempt is compared with the last one of the attempt before") {
  Saver first;
  first.save_step(1);
  Saver torn(first.history.judge({}).last_save);
  torn.save_step(2, 1);
  CHECK(torn.dropped().contains("checkpoint-2/model"));
  CHECK(torn.history.judge({}).last_save == first.history.judge({}).last_save);
}

TEST_CASE("a save that has overwritten another takes that one with it") {
  Saver job;
  job.write("weights");
  job.write("step", 2);
  job.tick(60'000);
  job.write("weights");
  CHECK(job.dropped() == SavedPaths{"weights", "step"});
  job.write("step", 2);
  CHECK(job.dropped().empty());
  CHECK(job.dropped({"step"}) == SavedPaths{"weights", "step"});
}

TEST_CASE("a save that has deleted the one before brings back the one that is stored") {
  Saver job;
  job.history.removed("checkpoint-1", job.tick());
  job.save_step(2);
  job.tick(60'000);
  job.history.removed("checkpoint-2", job.tick());
  job.save_step(3, 1);
  CHECK(job.dropped().contains("checkpoint-1"));
}

TEST_CASE("a truncated file is dropped, but a renamed one may shrink") {
  Saver job;
  job.write("model");
  job.tick(60'000);
  job.write("model", 50'000'000);
  CHECK(job.dropped() == SavedPaths{"model"});
  job.tick(60'000);
  job.replace("model", "new", 1000);
  CHECK(job.dropped({"model"}).empty());
}

TEST_CASE("settings, reports and a best model do not make the other saves look short") {
  Saver job;
  job.write("config", 300);
  for (const bool is_best : {false, false, true, false}) {
    job.write("last");
    if (is_best) job.write("best");
    CHECK(job.dropped().empty());
    job.tick(20'000);
    job.write("report", 100);
    CHECK(job.dropped().empty());
    job.tick(20'000);
  }
}

TEST_CASE("a status file and an appended log neither split a save nor join two") {
  Saver job;
  const auto report = [&](int times) {
    for (int each = 0; each < times; ++each) {
      job.replace("status", "status.tmp", 20);
      job.write("rows", 20,
                job.sizes.contains("rows") ? SaveHistory::Change::appended
                                           : SaveHistory::Change::unknown);
    }
  };
  for (const int step : {1, 2}) {
    report(20);
    job.write("weights-" + std::to_string(step));
    report(3);
    if (step == 1) job.write("optimizer-1");
  }
  CHECK(job.dropped() == SavedPaths{"weights-2"});
}

TEST_CASE("a row that is appended to a table that was once rewritten costs no save") {
  Saver job;
  job.write("metrics", 10);
  job.tick(60'000);
  job.write("metrics", 30, SaveHistory::Change::rewritten);
  job.write("last");
  job.tick(60'000);
  job.write("metrics", 40, SaveHistory::Change::appended);
  CHECK(job.dropped().empty());
}

TEST_CASE("an attempt may finish fewer items than the one before") {
  Saver first;
  for (int item = 0; item < 100; ++item) first.write("item-" + std::to_string(item));
  Saver second(first.history.judge({}).last_save);
  second.write("item-100");
  CHECK(second.dropped().empty());
}

TEST_CASE("a series of items loses only the one that was open") {
  Saver job;
  for (int item = 0; item < 12; ++item) {
    job.tick(1000);
    job.write("item-" + std::to_string(item));
  }
  CHECK(job.dropped({"item-11"}) == SavedPaths{"item-11"});
}

TEST_CASE("shards belong to one save, but the files of quick steps do not") {
  Saver shards;
  for (const char* name : {"shard0", "shard1", "shard2", "shard0"}) shards.write(name);
  CHECK(shards.dropped() == SavedPaths{"shard0", "shard1", "shard2"});
  Saver steps;
  for (const char* name : {"model1", "step", "model2", "step"}) steps.write(name);
  CHECK(steps.dropped().empty());
}

TEST_CASE("a file that another change has followed was not closed by a kill") {
  Saver job;
  job.write("model");
  CHECK(job.history.closed_between({}, job.now, job.now) == SavedPaths{"model"});
  job.history.removed("older", job.now);
  CHECK(job.history.closed_between({}, job.now, job.now).empty());
}

TEST_CASE("files that are written in turns without a pause are dropped together") {
  for (int steps = 1; steps < 8; ++steps) {
    CAPTURE(steps);
    Saver job;
    for (int step = 0; step < steps; ++step)
      for (const char* name : {"weights", "step"}) job.write(name, 3);
    CHECK(job.dropped().empty());
    job.write("weights", 3);
    CHECK(job.dropped() == SavedPaths{"weights", "step"});
  }
}

}  // namespace
}  // namespace gpl::attempt
