// See checks.h.

#include "checks.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

void check(bool holds, const char* text, const char* file, int line) {
  if (holds) return;
  fprintf(stderr, "%s:%d: %s\n", file, line, text);
  _Exit(1);
}

void check_code(int code, rasputin_error* error, const char* file, int line) {
  check(code == (error ? (int)error->code : 0), error ? error->message : "no error", file, line);
  rasputin_error_free(error);
}

const char* dead_endpoint(void) {
  static char text[sizeof "127.0.0.1:65535"];
  if (text[0] != 0) return text;
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  const int held = socket(AF_INET, SOCK_STREAM, 0);
  CHECK(bind(held, (struct sockaddr*)&address, size) == 0);
  CHECK(getsockname(held, (struct sockaddr*)&address, &size) == 0);
  snprintf(text, sizeof text, "127.0.0.1:%d", ntohs(address.sin_port));
  return text;
}

// On a slow machine, the calls of a test may fail for long enough to be reported.
static void drop_line(void* context, rasputin_severity severity, const char* line) {
  (void)context;
  (void)severity;
  (void)line;
}

rasputin_client* new_client(int64_t timeout_ms) {
  rasputin_client* client;
  const rasputin_client_options options = {.timeout_ms = timeout_ms, .logger = drop_line};
  CHECK_OK(rasputin_client_new(dead_endpoint(), &options, &client));
  return client;
}
