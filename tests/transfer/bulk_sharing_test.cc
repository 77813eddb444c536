#include <doctest/doctest.h>

#include <string>

#include "gpl/artifact/chunk.h"
#include "gpl/wire/codec.h"

TEST_SUITE("bulk sharing") {

TEST_CASE("a large chunk is copied neither into its message nor out of it") {
  using namespace gpl;
  const auto chunk = artifact::Chunk::of(std::string(300'000, 'x'));
  artifact::Bundle bundle;
  bundle.add(chunk);
  const wire::ClientMessage message{0, wire::PutChunks{bundle.close(false)}};
  ByteChain sent = wire::encode_chain(message);
  const SharedBytes frame = sent.joined();
  CHECK((std::move(sent).take_parts().back().view().data() == chunk.bytes().data()));

  const auto received = wire::decode<wire::ClientMessage>(frame, frame).value();
  const auto chunks = artifact::Bundle::open(std::get<wire::PutChunks>(received.body).bundle);
  CHECK((chunks.value().at(0).bytes().end() == frame.view().end()));
}

}  // TEST_SUITE("bulk sharing")
