// A peer controls the keepers of gpl 0.4.0 and later with these bytes. Never change them.
#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::frozen_messages {

TEST_SUITE("frozen keeper messages") {

namespace {

namespace to = wire::to_keeper;
namespace from = wire::from_keeper;

constexpr Fence fence{1, AttemptId{2}, TaskId{3}};

template <class Message>
void check_bytes(const Message& message, std::string_view hex) {
  const std::string bytes = wire::encode(message);
  CHECK(hex_of_bytes(bytes) == hex);
  const Result<Message> decoded = wire::decode<Message>(bytes);
  CHECK((decoded.ok() && decoded.value() == message));
}

void sent(const wire::PeerToKeeper& message, std::string_view hex) { check_bytes(message, hex); }
void received(const wire::KeeperToPeer& message, std::string_view hex) {
  check_bytes(message, hex);
}

}  // namespace

TEST_CASE("the messages that control an attempt keep their bytes") {
  sent(wire::KeeperHello{.version = "v"}, "019200940c0cc40176c400");
  sent(to::End{fence, true, StopKind::with_warning, JobId{4}}, "0192029493010203c30204");
  sent(to::Forget{fence}, "0192039193010203");
  sent(to::Current{Moment{4}}, "0192049104");
  sent(to::Watch{fence, true}, "0192069293010203c3");
  sent(to::Follow{fence, true, 4, 5}, "0192079493010203c30405");
  sent(to::Signal{fence, 15, SignalTarget::full}, "01920893930102030f03");
  sent(to::Input{fence, 4, "in", true, 5}, "019209959301020304c402696ec305");
  sent(to::Exec{fence, 4, {"sh"}, wire::ExecReading{TerminalSize{5, 6}, "t"}},
       "01920a94930102030491c402736892920506c40174");
  sent(to::ExecSignal{4, 15}, "01920b92040f");
  sent(to::ExecTaken{4, 5}, "01920c920405");
  sent(to::Discard{fence}, "01920d9193010203");
  sent(to::Retire{}, "01920e90");
  sent(to::TakeCopy{fence, "id"}, "0192109293010203c4026964");
  sent(to::Limit{fence, milliseconds(4)}, "019211929301020304");
  sent(to::FindListener{fence, 80}, "019212929301020350");
  sent(to::Warn{fence, "w"}, "0192139293010203c40177");
  sent(to::ShutDown{}, "01921490");
  sent(to::DropRecords{{fence}, true}, "019215929193010203c3");
  sent(to::Grant{fence, true}, "0192169293010203c3");
}

TEST_CASE("the messages of a keeper keep their bytes") {
  const EndedAttempt ended{fence, Instant{4}, Exited{5}, Instant{6}, true, 7U};
  received(wire::KeeperHello{8, 12, "v", "i"}, "01920094080cc40176c40169");
  received(from::Grew{fence, 4, 5, true}, "01920194930102030405c3");
  received(from::InputTaken{fence, 4, 5}, "01920293930102030405");
  received(
      from::Ended{JobId{8}, TaskId{3}, ended, true, true, std::optional(from::FinalUsage{9, 10}),
                  std::optional(from::RecordedOutput{11, 12, "p"})},
      "0192039708039693010203049200910506c307c3c392090a930b0cc40170");
  received(from::Running{fence, JobId{4}, TaskId{3}, Instant{5}, 6}, "019204959301020304030506");
  received(from::ExecGrew{4, wire::OutputStream::err, "e"}, "019205930401c40165");
  received(from::KeeperNote{"n"}, "01920791c4016e");
  received(from::Listed{{fence}}, "019208919193010203");
  received(from::NeedsFiles{fence, JobId{4}, true}, "019209939301020304c3");
  received(from::Probed{{fence, 80, true, "p", true, 4}}, "01920a91969301020350c3c40170c304");
  received(from::ListenerFound{{fence, 80}, "p", true, "h", 81, "d", 4, true},
           "01920b98929301020350c40170c3c4016851c4016404c3");
  received(wire::AskGrant{ended, "p", fence}, "01920c939693010203049200910506c307c4017093010203");
}

TEST_CASE("each kind of outcome keeps its bytes") {
  const auto ended = [](const Outcome& outcome) { return from::ExecEnded{1, outcome}; };
  received(ended(Exited{2}), "019206920192009102");
  received(ended(Signalled{9, true, std::optional(LimitExceeded{})}),
           "019206920192019309c393000000");
  received(ended(TimedOut{15, milliseconds(2), EvictionCause::maintenance}),
           "01920692019202930f0202");
  received(ended(Cancelled{15, RequeueRequest::requeue_and_hold}), "01920692019203920f02");
  received(ended(FailedToStart{2, 127, "m", true, true, true}), "0192069201920496027fc4016dc3c3c3");
  received(ended(Lost{"w", true}), "0192069201920592c40177c3");
}

}  // TEST_SUITE("frozen keeper messages")

}  // namespace gpl::frozen_messages
