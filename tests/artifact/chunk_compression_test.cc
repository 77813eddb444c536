#include "gpl/artifact/chunk.h"

#include <doctest/doctest.h>
#include <rapidcheck.h>

#include <chrono>
#include <random>

#include "gpl/core/prng.h"
#include "stored.h"

TEST_SUITE("compression") {

using namespace gpl;
using artifact::Bundle;
using artifact::compress;
using artifact::CompressionLevel;
using artifact::decompress;
using store_tests::noise;

static std::string bundle_of(const std::string& content, int level = CompressionLevel::fastest) {
  Bundle bundle;
  bundle.add(artifact::Chunk::of(content));
  return bundle.close(true, level).take_string();
}

static bool is_compressed(const std::string& content) { return bundle_of(content).front() != 0; }

/// Returns normally distributed numbers: float32 for a width of 4, and bfloat16 for a width of 2.
static std::string model_weights(std::size_t size_bytes, std::size_t width) {
  std::mt19937 random(static_cast<unsigned>(size_bytes));
  std::normal_distribution<float> normal(0, 0.02F);
  std::string bytes;
  while (bytes.size() < size_bytes) {
    const float weight = normal(random);
    bytes.append(reinterpret_cast<const char*>(&weight) + sizeof weight - width, width);
  }
  return bytes.substr(0, size_bytes);
}

/// Sends 1 MB at a time to a link that blocks the sender for `waited` each time.
static int level_after(CompressionLevel& link, int messages, std::chrono::milliseconds waited) {
  for (int i = 0; i < messages; ++i) link.sent(1'000'000, waited);
  return link.level();
}

TEST_CASE("what was compressed comes back") {
  CHECK(rc::check([](const std::string& bytes) {
    const auto back = decompress(compress(bytes), bytes.size());
    RC_ASSERT(back.ok());
    RC_ASSERT(back.value() == bytes);
  }));
}

TEST_CASE("one compressor serves many pieces") {
  CHECK(compress(std::string(9000, 'a')) == compress(std::string(9000, 'a')));
  CHECK(decompress(compress("b"), 1).value() == "b");
}

TEST_CASE("compression pays when it saves a tenth and a block") {
  CHECK(is_compressed(std::string(100'000, 'a')));
  CHECK_FALSE(is_compressed(noise(100'000, 1)));
  CHECK_FALSE(is_compressed(std::string(4000, 'a')));
  // A tenth of this is zeros, but for a few bytes.
  CHECK_FALSE(is_compressed(noise(90'500, 1) + std::string(9'500, '\0')));
  CHECK(is_compressed(noise(88'000, 1) + std::string(12'000, '\0')));
  // More than a tenth, but no block: 3 KB of 8.
  CHECK_FALSE(is_compressed(noise(5'000, 1) + std::string(3'000, '\0')));
}

TEST_CASE("a large piece is judged by samples from all over it") {
  const std::string random = noise(1 << 20, 1);
  const std::string even(1 << 20, 'a');
  CHECK_FALSE(is_compressed(random + random.substr(1)));
  CHECK(is_compressed(even + random));
  CHECK(is_compressed(random + even));
  CHECK(is_compressed(even + even));
}

TEST_CASE("a frame of more than is allowed is refused before it is unpacked") {
  const std::string bomb = compress(std::string(1 << 26, '\0'));
  CHECK(bomb.size() < 100'000);
  const auto result = decompress(bomb, 1 << 22);
  REQUIRE_FALSE(result.ok());
  CHECK(result.error().code == Code::invalid);
}

TEST_CASE("what is no frame, or half a one, is refused") {
  const std::string frame = compress(noise(5000, 1));
  CHECK_FALSE(decompress("", 10'000).ok());
  CHECK_FALSE(decompress("no frame at all", 10'000).ok());
  CHECK_FALSE(decompress(frame.substr(0, frame.size() / 2), 10'000).ok());
  CHECK_FALSE(decompress(frame + frame, 10'000).ok());
  CHECK(decompress(frame, 10'000).ok());
}

TEST_CASE("floating-point data is grouped by byte position at any length and alignment") {
  for (const std::size_t width : {2U, 4U}) {
    for (std::size_t extra = 0; extra < 4; ++extra) {
      const std::string content = std::string(extra, 'x') + model_weights(200'000, width);
      const std::string bytes = bundle_of(content);
      CHECK(bytes.front() == 2);
      CHECK(bytes.size() < compress(content).size() * 95 / 100);
      CHECK(Bundle::open(bytes).value().at(0).bytes() == content);
    }
  }
}

TEST_CASE("a grouped bundle survives content that is incompressible outside its samples") {
  std::string content = noise(artifact::chunk_size_bytes, 1);
  for (std::size_t i = 0; i < 4; ++i)
    content.replace((content.size() - 20'000) / 12 * 4 * i, 20'000, model_weights(20'000, 2));
  const std::string bytes = bundle_of(content);
  CHECK(bytes.front() == 0);
  CHECK(Bundle::open(bytes).value().at(0).bytes() == content);
}

TEST_CASE("text is not grouped, and is smaller at a higher level") {
  std::string text;
  for (const char byte : noise(30'000, 1)) text += "import module" + std::to_string(byte) + "\n";
  CHECK(bundle_of(text).front() == 1);
  CHECK(bundle_of(text, 6).size() < bundle_of(text).size());
  CHECK(Bundle::open(bundle_of(text, 6)).value().at(0).bytes() == text);
}

TEST_CASE("a bundle with a wrong encoding or an invalid grouped frame is refused") {
  const std::string frame = bundle_of(model_weights(200'000, 2)).substr(1);
  for (const char encoding : {'\0', '\1', '\3', '\xff'})
    CHECK_FALSE(Bundle::open(encoding + frame).ok());
  CHECK_FALSE(Bundle::open("").ok());
  CHECK_FALSE(Bundle::open("\2").ok());
  CHECK_FALSE(Bundle::open('\2' + frame.substr(0, frame.size() - 1)).ok());
  for (const std::size_t size : {1U, 2U, 3U, 5U, 37U, 5U << 20U})
    CHECK_FALSE(Bundle::open('\2' + compress(std::string(size, 'a'))).ok());
}

TEST_CASE("the level stays the fastest on a fast link, and when the sender is the limit") {
  for (const int waited_ms : {0, 1, 8}) {
    CompressionLevel link;
    for (int i = 0; i < 200; ++i)
      CHECK(level_after(link, 1, std::chrono::milliseconds(waited_ms)) == 1);
  }
}

TEST_CASE("the level rises step by step on a slow link, and falls when the waiting ends") {
  using std::chrono::milliseconds;
  CompressionLevel link;
  CHECK(level_after(link, 1, milliseconds(500)) == 1);
  CHECK(level_after(link, 1, milliseconds(500)) == 3);
  CHECK(level_after(link, 2, milliseconds(500)) == 6);
  CHECK(level_after(link, 100, milliseconds(100)) == 3);
  CHECK(level_after(link, 20, milliseconds(0)) == 1);
}

}  // TEST_SUITE("compression")
