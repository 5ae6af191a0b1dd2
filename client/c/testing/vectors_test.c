// Tests the vectors that show through the C interface. The C++ client's tests read the others.

#include <stdio.h>
#include <stdlib.h>

#include "checks.h"

// Calls `test` with each case of a file, which has one on each line.
static void for_each_case(const char* path, void (*test)(const char* line)) {
  FILE* file = fopen(path, "r");
  CHECK(file != NULL);
  int cases = 0;
  for (char line[256]; fgets(line, sizeof line, file);) {
    if (strchr(line, '{') == NULL) continue;
    test(line);
    ++cases;
  }
  CHECK(cases > 0);
  fclose(file);
}

static void endpoints_are_taken_or_refused(const char* line) {
  char typed[100] = "";
  sscanf(line, " {\"typed\": \"%99[^\"]", typed);
  // A comma separates the endpoints of this interface.
  const bool refused = strstr(line, "\"address\": null") != NULL && strchr(typed, ',') == NULL;
  rasputin_client* client;
  CHECK_CODE(refused ? RASPUTIN_CODE_INVALID_ARGUMENT : 0,
             rasputin_client_new(typed, NULL, &client));
  CHECK(refused == (client == NULL));
  rasputin_client_free(client);
}

static rasputin_error* set_sizes(size_t key_bytes, size_t value_bytes, size_t count) {
  rasputin_client* client = new_client(20);
  char* bytes = calloc(key_bytes + value_bytes, 1);
  const rasputin_operation set = {
      .kind = RASPUTIN_SET, .key = {bytes, key_bytes}, .value = {bytes, value_bytes}};
  rasputin_operation* operations = calloc(count + 1, sizeof set);
  for (size_t i = 0; i < count; ++i) operations[i] = set;
  rasputin_batch_result* result;
  rasputin_error* error = count == 0 ? rasputin_set(client, set.key, set.value, NULL, NULL)
                                     : rasputin_batch(client, operations, count, NULL, &result);
  free(operations);
  free(bytes);
  rasputin_client_free(client);
  return error;
}

static void refusals_name_size_and_limit(const char* line) {
  size_t key_bytes, value_bytes, count;
  char names[2][20] = {"", ""};
  const int fields = sscanf(line,
                            " {\"key_bytes\": %zu, \"value_bytes\": %zu, \"operations\": %zu,"
                            " \"names\": [%19[0-9], %19[0-9]",
                            &key_bytes, &value_bytes, &count, names[0], names[1]);
  CHECK(fields >= 3);
  rasputin_error* error = set_sizes(key_bytes, value_bytes, count);
  check(error != NULL && (error->code == RASPUTIN_CODE_INVALID_ARGUMENT) == (fields > 3), line,
        __FILE__, __LINE__);
  CHECK(strstr(error->message, names[0]) && strstr(error->message, names[1]));
  CHECK(!error->outcome_unknown);
  rasputin_error_free(error);
}

int main(void) {
  for_each_case("endpoints.json", endpoints_are_taken_or_refused);
  for_each_case("limits.json", refusals_name_size_and_limit);
}
