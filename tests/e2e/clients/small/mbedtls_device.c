// mbedtls_device PORT BYTES: sends its standard input over TLS, and reads so many bytes.
// Debian's mbedTLS has a buffer of 16 KiB, so the program itself fails on a record over 4 KiB.
#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char** argv) {
  mbedtls_entropy_context entropy;
  mbedtls_ctr_drbg_context random;
  mbedtls_ssl_config config;
  mbedtls_ssl_context ssl;
  mbedtls_net_context net;
  mbedtls_entropy_init(&entropy);
  mbedtls_ctr_drbg_init(&random);
  mbedtls_ssl_config_init(&config);
  mbedtls_ssl_init(&ssl);
  mbedtls_net_init(&net);
  mbedtls_ctr_drbg_seed(&random, mbedtls_entropy_func, &entropy, NULL, 0);
  mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                              MBEDTLS_SSL_PRESET_DEFAULT);
  mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_NONE);
  mbedtls_ssl_conf_rng(&config, mbedtls_ctr_drbg_random, &random);
  mbedtls_ssl_setup(&ssl, &config);
  mbedtls_ssl_set_bio(&ssl, &net, mbedtls_net_send, mbedtls_net_recv, NULL);
  if (argc != 3 || mbedtls_net_connect(&net, "127.0.0.1", argv[1], MBEDTLS_NET_PROTO_TCP) != 0 ||
      mbedtls_ssl_handshake(&ssl) != 0)
    return 2;

  unsigned char buffer[4096];
  mbedtls_ssl_write(&ssl, buffer, fread(buffer, 1, sizeof buffer, stdin));
  for (long left = atol(argv[2]); left > 0;) {
    const int got = mbedtls_ssl_read(&ssl, buffer, sizeof buffer);
    if (got == MBEDTLS_ERR_SSL_WANT_READ) continue;
    if (got <= 0) return 2;
    if (mbedtls_ssl_get_bytes_avail(&ssl) > 0) return 1;
    left -= got;
  }
  return 0;
}
