// Shows that the library works in a program that has its own generated code of the same protos.

#include "checks.h"

int main(void) {
  rasputin_client* client = new_client(50);
  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE, rasputin_delete(client, rasputin_text("k"), NULL, NULL));
  rasputin_client_free(client);
}
