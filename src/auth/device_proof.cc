#include "gpl/auth/device_proof.h"

#include <sodium/crypto_kx.h>
#include <sodium/crypto_verify_32.h>

namespace gpl::auth {

std::string prove_device(const KeyPair& device, std::string_view challenge) {
  SecretKey received;
  SecretKey sent;
  if (challenge.size() != crypto_kx_PUBLICKEYBYTES ||
      crypto_kx_client_session_keys(received.data(), sent.data(), device.public_half.data(),
                                    device.secret.data(), key_of_bytes(challenge).data()) != 0)
    return "";
  return bytes_of(sent);
}

bool verify_device(const KeyPair& challenge, std::string_view device, std::string_view proof) {
  SecretKey received;
  SecretKey sent;
  return device.size() == crypto_kx_PUBLICKEYBYTES && proof.size() == received.size() &&
         crypto_kx_server_session_keys(received.data(), sent.data(), challenge.public_half.data(),
                                       challenge.secret.data(), key_of_bytes(device).data()) == 0 &&
         crypto_verify_32(received.data(), key_of_bytes(proof).data()) == 0;
}

}  // namespace gpl::auth
