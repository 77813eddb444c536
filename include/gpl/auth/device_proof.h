#pragma once

#include <string>
#include <string_view>

#include "gpl/auth/key.h"

/// Proves possession of a client's static key where no Noise handshake does: on a connection
/// through ssh. The peer sends the public half of a new pair, and both sides derive the proof with
/// crypto_kx. A proof is therefore useless on any other connection.
namespace gpl::auth {

/// Returns "" if `challenge` is not a usable public key.
std::string prove_device(const KeyPair& device, std::string_view challenge);
bool verify_device(const KeyPair& challenge, std::string_view device, std::string_view proof);

}  // namespace gpl::auth
