// Measures librasputin: benchmark LOAD ENDPOINTS SECONDS. ../README.md defines the loads.
//
// Single calls block, so each has a thread. The pipeline's window keeps its operations under way.

#define _POSIX_C_SOURCE 200809L

#include <pthread.h>
#include <rasputin.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { KEYS = 10000, VALUE_BYTES = 100, SINGLE_CALLS = 64, PIPELINED_OPERATIONS = 1024 };

static rasputin_client* client;
static bool writes;
static char keys[KEYS][sizeof "bench/000000"];
static const char value[VALUE_BYTES];
static atomic_bool stopped;
static atomic_ullong finished;
static atomic_uint seeds;

static void check(const rasputin_error* error) {
  if (error == NULL) return;
  fprintf(stderr, "benchmark: %s\n", error->message);
  _Exit(1);
}

static rasputin_bytes random_key(unsigned* seed) {
  return rasputin_data(keys[rand_r(seed) % KEYS], sizeof keys[0] - 1);
}

static void count(void* unused, const rasputin_result* result) {
  (void)unused;
  check(result->error);
  if (!writes && !result->found) check(rasputin_error_new(RASPUTIN_CODE_NOT_FOUND, "no such key"));
  ++finished;
}

static void* make_calls(void* unused) {
  unsigned seed = ++seeds;
  while (!stopped) {
    const rasputin_bytes key = random_key(&seed);
    rasputin_result* result;
    check(writes ? rasputin_set(client, key, rasputin_data(value, sizeof value), NULL, &result)
                 : rasputin_get(client, key, NULL, &result));
    count(NULL, result);
    rasputin_result_free(result);
  }
  return unused;
}

static void* fill_pipeline(void* unused) {
  unsigned seed = ++seeds;
  const rasputin_pipeline_options options = {.operations_max = PIPELINED_OPERATIONS};
  rasputin_pipeline* pipeline;
  check(rasputin_pipeline_new(client, &options, &pipeline));
  const rasputin_bytes bytes = rasputin_data(value, sizeof value);
  while (!stopped) {
    const rasputin_bytes key = random_key(&seed);
    check(writes ? rasputin_pipeline_set(pipeline, key, bytes, NULL, count, NULL)
                 : rasputin_pipeline_get(pipeline, key, NULL, count, NULL));
  }
  rasputin_pipeline_free(pipeline);
  return unused;
}

// Returns the time at which it woke up.
static double sleep_for(double seconds) {
  struct timespec time = {(time_t)seconds, (long)((seconds - (double)(time_t)seconds) * 1e9)};
  nanosleep(&time, NULL);
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

int main(int argc, char** argv) {
  if (argc != 4) {
    fprintf(stderr, "usage: benchmark LOAD ENDPOINTS SECONDS\n");
    return 2;
  }
  const bool pipelined = strstr(argv[1], "pipeline") != NULL;
  writes = strstr(argv[1], "set") != NULL;
  for (int i = 0; i < KEYS; ++i) snprintf(keys[i], sizeof keys[i], "bench/%06d", i);
  check(rasputin_client_new(argv[2], NULL, &client));

  pthread_t threads[SINGLE_CALLS];
  const int thread_count = pipelined ? 1 : SINGLE_CALLS;
  for (int i = 0; i < thread_count; ++i) {
    if (pthread_create(&threads[i], NULL, pipelined ? fill_pipeline : make_calls, NULL)) return 1;
  }
  const double began = sleep_for(1);
  const unsigned long long before = finished;
  const double ended = sleep_for(atof(argv[3]));
  printf("%.0f librasputin %s\n", (double)(finished - before) / (ended - began),
         rasputin_version());
  stopped = true;
  for (int i = 0; i < thread_count; ++i) pthread_join(threads[i], NULL);
  rasputin_client_free(client);
}
