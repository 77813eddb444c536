#include "gpl/auth/device_proof.h"

#include <doctest/doctest.h>

namespace gpl::auth {

TEST_CASE("a proof holds only for its device and its challenge") {
  const KeyPair device = draw_key_pair();
  const KeyPair challenge = draw_key_pair();
  const std::string key = bytes_of(device.public_half);
  const std::string proof = prove_device(device, bytes_of(challenge.public_half));
  CHECK(verify_device(challenge, key, proof));
  CHECK_FALSE(verify_device(draw_key_pair(), key, proof));
  CHECK_FALSE(verify_device(challenge, bytes_of(draw_key_pair().public_half), proof));
  CHECK_FALSE(verify_device(challenge, key, ""));
}

TEST_CASE("a key of low order proves nothing") {
  const std::string zeros(32, '\0');
  CHECK(prove_device(draw_key_pair(), zeros).empty());
  CHECK_FALSE(verify_device(draw_key_pair(), zeros, zeros));
}

}  // namespace gpl::auth
